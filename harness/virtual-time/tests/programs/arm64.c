// Checks what is special about arm64: hidden features, signed pointers, and the registers x0 and x7 in a snapshot.
#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int ends[2];
static volatile int is_done;

static void ignore(int number) {}

// The call waits during the snapshot, and is restarted after it.
static void *read_byte(void *unused) {
    char byte;
    assert(read(ends[0], &byte, 1) == 1);
    return unused;
}

// The thread is at the end of a call whenever time has passed.
static void *keep_x7(void *unused) {
    while (!is_done) {
        struct stat status;
        long kept;
        __asm__ volatile("mov x0, 0; mov x1, %1; mov x7, 77; mov x8, %2; svc 0; mov %0, x7"
                         : "=r"(kept) : "r"(&status), "i"(SYS_fstat) : "x0", "x1", "x7", "x8", "memory");
        assert(kept == 77);
    }
    return unused;
}

int main(void) {
    assert(!(getauxval(AT_HWCAP) & (HWCAP_CPUID | HWCAP_SVE)) && !(getauxval(AT_HWCAP2) & HWCAP2_RNG));
    for (long modifier = 0; modifier < 16; modifier++) {
        long pointer = 0x400000;
        // The hint is `pacia1716`.
        __asm__ volatile("mov x17, %0; mov x16, %1; hint 8; mov %0, x17" : "+r"(pointer) : "r"(modifier) : "x16", "x17");
        assert(pointer == 0x400000);
    }

    pthread_t reader, keeper;
    assert(pipe(ends) == 0);
    signal(SIGUSR1, ignore);
    pthread_create(&reader, NULL, read_byte, NULL);
    usleep(100);
    dprintf(open("/dev/world-hosts", O_WRONLY), "\"Begin\"");
    pthread_create(&keeper, NULL, keep_x7, NULL);
    usleep(200);

    is_done = 1;
    pthread_kill(reader, SIGUSR1);
    usleep(100);
    assert(write(ends[1], "x", 1) == 1);
    pthread_join(reader, NULL);
}
