// Reads the processor's counter.

static unsigned long read_counter(void) {
#ifdef __aarch64__
    unsigned long ticks;
    __asm__ volatile("mrs %0, cntvct_el0" : "=r"(ticks));
    return ticks;
#else
    return __builtin_ia32_rdtsc();
#endif
}
