// The code that is mapped into every program. `supervisor/clock_page.rs` describes its data.

// Counts a reading, and calls sched_yield after the last one. It needs no stack, of which Go has little.
.macro tribunal_count_reading
    dec qword ptr [0x10020]
    jg 9f
    mov eax, 24
    syscall
9:
.endm

// Lets a reading take its time, and makes the next take longer.
.macro tribunal_pass_time
    mov rdx, [0x10018]
    add [0x10000], rdx
    dec rdx
    cmp rdx, {longest} - 1
    jae 9f
    add qword ptr [0x10018], {reading}
9:
.endm

// clock_gettime(edi: clock, rsi: result). For processor time, `CLOCK_REALTIME_ALARM` and unknown clocks, it calls the
// kernel.
10: cmp edi, 11
    ja 12f
    mov eax, (1 << 2) | (1 << 3) | (1 << 8) | (1 << 10)
    bt eax, edi
    jc 12f

// Four bytes that keep the calls below at their addresses.
    .byte 0x0f, 0x1f, 0x40, 0x00
    cmp edi, 1
    jne 14f
    cmp qword ptr [0x10048], 0
    je 14f
    dec qword ptr [0x10048]
    mov rcx, [0x10010]
    mov rax, [0x10000]
    jmp 15f
14: tribunal_count_reading
    mov rcx, [0x10010]
    test edi, edi
    je 11f
    cmp edi, 5
    je 11f
    cmp edi, 11
    jne 13f
11: mov rcx, [0x10008]
13: mov rax, [0x10000]
    tribunal_pass_time
15: add rax, rcx
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret
12: mov eax, 228
    syscall
    ret

// gettimeofday(rdi: result)
20: test rdi, rdi
    je 21f
    tribunal_count_reading
    mov rax, [0x10000]
    tribunal_pass_time
    add rax, [0x10008]
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    mov [rdi], rax
    mov rax, rdx
    xor edx, edx
    mov ecx, 1000
    div rcx
    mov [rdi + 8], rax
21: xor eax, eax
    ret

// time(rdi: result)
30: tribunal_count_reading
    mov rax, [0x10000]
    tribunal_pass_time
    add rax, [0x10008]
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    test rdi, rdi
    je 31f
    mov [rdi], rax
31: ret

// getcpu and clock_getres call the kernel.
40: mov eax, 309
    syscall
    ret
50: mov eax, 229
    syscall
    ret

// getrandom says that it does not exist, so that programs call the kernel.
60: mov rax, -38
    ret

// The shortcuts return to a `syscall` instruction, or behind it if they have the answer.
80: mov rdx, rdi
    mov rsi, rcx
    mov rdi, rbx
    jmp 82f
81: xor r8d, r8d
    mov eax, 281

// epoll_pwait(edi: set, edx: room, r10d: timeout, r8: mask)
82: cmp rax, 281
    jne 83f
    cmp edi, [0x10028]
    jne 89f
    test edx, edx
    jle 89f
    mov ecx, r10d
    or rcx, r8
    jne 89f
    mov dword ptr [0x10028], 0x80000000
    xor eax, eax
    jmp 88f

// read(edi: socket, rsi: buffer, rdx: room)
83: test rax, rax
    jne 89f
    cmp edi, [0x10030]
    jne 89f
    test rdx, rdx
    jle 89f
    mov rcx, [0x10038]
    test rcx, rcx
    jne 84f
    mov dword ptr [0x10030], 0x80000000
    mov rax, -11
    jmp 88f
84: cmp rdx, rcx
    jb 89f
    mov rax, rcx
    mov rdi, rsi
    mov esi, 0x10200
    rep movsb
    mov [0x10038], rcx
88: inc qword ptr [0x10040]
    add qword ptr [0x10000], {call}
    add qword ptr [rsp], 2
89: ret

// futex(rdi: word, esi: FUTEX_WAKE_PRIVATE, edx: 1). Go does not look at the number of woken threads.
85: mov r9d, [rsp + 48]
    mov eax, 202
    cmp esi, 0x81
    jne 89b
    cmp edx, 1
    jne 89b
    cmp qword ptr [0x10050], 1
    jne 89b
    mov [0x10050], rdi
    mov eax, 1
    jmp 88b

// A batch of calls. The supervisor takes the thread away at the last one.
70: mov rax, [r12]
    mov rdi, [r12 + 8]
    mov rsi, [r12 + 16]
    mov rdx, [r12 + 24]
    mov r10, [r12 + 32]
    mov r8, [r12 + 40]
    mov r9, [r12 + 48]
    syscall
71: mov [r12 + 56], rax
    add r12, 64
    jmp 70b

// glibc's recv(edi: socket, rsi: buffer, rdx: room, r10d: flags), with no flag but MSG_DONTWAIT. Unlike Go, C expects
// a call to preserve all registers except rax, rcx and r11.
90: xor r9d, r9d
    jmp 92f
91: mov rsi, [rsp + 16]
92: xor r8d, r8d
    mov eax, 45
    test r10d, ~0x40
    je 94f
    ret

// glibc's read(edi: descriptor, rsi: buffer, rdx: room)
93: mov r8d, eax
    mov edi, [rsp + 16]
    xor eax, eax
94: cmp edi, [0x10030]
    jne 99f
    mov rcx, [0x10038]
    jrcxz 99f
    cmp rdx, rcx
    jl 99f

// A null pointer gets its EFAULT from the supervisor.
    cmp rsi, 0x10000
    jl 99f
    push rdi
    push rsi
    mov rax, rcx
    mov rdi, rsi
    mov esi, 0x10200
    rep movsb
    mov [0x10038], rcx
    pop rsi
    pop rdi
98: inc qword ptr [0x10040]
    add qword ptr [rsp], 2
99: ret

// glibc's __lll_lock_wake(rdi: word, esi: FUTEX_WAKE_PRIVATE), which has no result.
95: mov edx, 1
    mov eax, 202
    cmp esi, 0x81
    jne 99b
    cmp qword ptr [0x10050], 1
    jne 99b
    mov [0x10050], rdi
    jmp 98b

.purgem tribunal_count_reading
.purgem tribunal_pass_time

.macro tribunal_list_places
    .irp place, 70b, 71b, 10b, 20b, 30b, 40b, 50b, 60b, 80b, 81b, 85b, 90b, 91b, 93b, 95b
    .quad \place - tribunal_clock_code
    .endr
.endm
