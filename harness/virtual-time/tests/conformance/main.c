// The conformance suite. It prints the results of system calls, which must be the same natively and in a world.
// usage: conformance native|world [CASE]
//
// Each case has its own process and an empty folder in memory. The files are one unit, because the headers take long to
// compile in an emulator.
#include "suite.h"

#include "descriptors.c"
#include "files.c"
#include "memory.c"
#include "polling.c"
#include "processes.c"
#include "semaphores.c"
#include "signals.c"
#include "sockets.c"
#include "time.c"
#ifdef __x86_64__
#include "legacy.c"
#endif

static void write_setting(const char *path, const char *format, int id) {
    int file = open(path, O_WRONLY);
    assert(dprintf(file, format, id) > 0);
    close(file);
}

// Gives a native run the user and the rights that programs have in a world. No call can then affect the machine.
static void isolate(void) {
    int user = getuid(), group = getgid(), status;
    assert(!unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWPID | CLONE_NEWIPC | CLONE_NEWUTS));
    write_setting("/proc/self/setgroups", "deny", 0);
    write_setting("/proc/self/uid_map", "1000 %d 1", user);
    write_setting("/proc/self/gid_map", "1000 %d 1", group);
    if (fork()) exit(wait(&status) < 0 || status);

    assert(!mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL));
    assert(!mount("proc", "/proc", "proc", 0, NULL) && !mount("memory", "/dev/shm", "tmpfs", 0, NULL));
    assert(!ioctl(udp(), SIOCSIFFLAGS, &(struct ifreq){.ifr_name = "lo", .ifr_flags = IFF_UP}));
    close_range(3, ~0, 0);
    umask(022);
    for (int number = 1; number < 32; number++) signal(number, SIG_DFL);

    struct __user_cap_data_struct rights[2] = {{1 << CAP_SYS_CHROOT, 1 << CAP_SYS_CHROOT}};
    assert(!syscall(SYS_capset, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3}, rights));
}

static void run(struct test_case *it) {
    enum { PATIENCE_MS = 60000 };
    dprintf(1, "# %s\n", it->name);
    int status = -1, child = fork();
    if (child == 0) {
        assert(!chdir("/dev/shm") && !mkdir(it->name, 0755) && !chdir(it->name));
        it->run();
        _exit(0);
    }

    for (int ms = 0; ms < PATIENCE_MS && !waitpid(child, &status, WNOHANG); ms += 10) usleep(10000);
    if (status) dprintf(2, "%s has not completed: status %d\n", it->name, status);
}

int main(int count, char **arguments) {
    is_world = count > 1 && !strcmp(arguments[1], "world");
    if (!is_world) isolate();
    for (struct test_case *it = cases; it->name; it++)
        if (count < 3 || !strcmp(arguments[2], it->name)) run(it);
}
