// The code that is mapped into every program. `supervisor/clock_page.rs` describes its data, which is at x9.

// clock_gettime(w0: clock, x1: result). For processor time, `CLOCK_REALTIME_ALARM` and unknown clocks, it calls the kernel.
// x12 is the unit of the result's second field, and x13 the position of the clock's offset.
10: cmp w0, 11
    b.hi 19f
    mov w10, (1 << 2) | (1 << 3) | (1 << 8) | (1 << 10)
    lsr w10, w10, w0
    tbnz w10, 0, 19f
    mov x9, 0x10000
    mov x12, 1
    mov x13, 0x08
    mov w10, (1 << 0) | (1 << 5) | (1 << 11)
    lsr w10, w10, w0
    tbnz w10, 0, 12f
    mov x13, 0x10

// A reading of the monotonic clock may be free.
    cmp w0, 1
    b.ne 12f
    ldr x10, [x9, 0x48]
    cbz x10, 12f
    sub x10, x10, 1
    str x10, [x9, 0x48]
    ldr x11, [x9]
    b 14f

// Counts a reading, and calls sched_yield after the last one.
12: ldr x10, [x9, 0x20]
    subs x10, x10, 1
    str x10, [x9, 0x20]
    b.gt 13f
    mov x8, 124
    svc 0

// Lets the reading take its time, and makes the next take longer.
13: ldr x11, [x9]
    ldr x10, [x9, 0x18]
    add x14, x11, x10
    str x14, [x9]
    sub x14, x10, 1
    cmp x14, {longest} - 1
    b.hs 14f
    add x10, x10, {reading}
    str x10, [x9, 0x18]

// Splits the time into seconds and the rest.
14: ldr x10, [x9, x13]
    add x11, x11, x10
    mov x10, 1000000000 & 0xffff
    movk x10, 1000000000 >> 16, lsl 16
    udiv x14, x11, x10
    msub x11, x14, x10, x11
    udiv x11, x11, x12
    stp x14, x11, [x1]
    mov x0, 0
15: ret
19: mov x8, 113
    svc 0
    ret

// gettimeofday(x0: result, x1: time zone)
20: cbz x1, 21f
    str xzr, [x1]
21: cbz x0, 15b
    mov x1, x0
    mov x9, 0x10000
    mov x12, 1000
    mov x13, 0x08
    b 12b

// clock_getres calls the kernel.
30: mov x8, 114
    svc 0
    ret

// getrandom says that it does not exist, so that programs call the kernel.
40: mov x0, -38
    ret

// A batch of calls, whose table is at x19. The supervisor takes the thread away at the last one. It must not change x7.
70: ldp x8, x0, [x19]
    ldp x1, x2, [x19, 16]
    ldp x3, x4, [x19, 32]
    ldr x5, [x19, 48]
    svc 0
71: str x0, [x19, 56]
    add x19, x19, 64
    b 70b

.macro tribunal_list_places
    .irp place, 70b, 71b, 10b, 20b, 30b, 40b
    .quad \place - tribunal_clock_code
    .endr
.endm
