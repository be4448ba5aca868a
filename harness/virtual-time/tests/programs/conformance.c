// Checks behaviour of Linux that Python cannot reach.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "counter.h"

static pthread_mutex_t mutex;
static volatile int total, faults;

static void *add(void *unused) {
    assert(pthread_mutex_timedlock(&mutex, &(struct timespec){1}) == ETIMEDOUT);
    __sync_fetch_and_add(&total, 1);
    assert(pthread_mutex_lock(&mutex) == 0);
    int before = total;
    usleep(1000);
    total = before + 10;
    assert(pthread_mutex_unlock(&mutex) == 0);
    return unused;
}

static void mutexes_inherit_priority(void) {
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT);
    assert(pthread_mutex_init(&mutex, &attributes) == 0);

    pthread_t threads[3];
    pthread_mutex_lock(&mutex);
    for (int i = 0; i < 3; i++) pthread_create(&threads[i], NULL, add, NULL);
    while (total < 3) usleep(1000);
    pthread_mutex_unlock(&mutex);
    for (int i = 0; i < 3; i++) pthread_join(threads[i], NULL);
    assert(total == 33);
}

static void stops_are_reported_once(void) {
    int status, child = fork();
    if (child == 0) raise(SIGSTOP), pause();
    assert(waitpid(child, &status, WUNTRACED) == child && WSTOPSIG(status) == SIGSTOP);
    assert(waitpid(child, &status, WUNTRACED | WNOHANG) == 0);

    siginfo_t news;
    kill(child, SIGCONT);
    assert(waitid(P_PID, child, &news, WCONTINUED) == 0 && news.si_code == CLD_CONTINUED);
    kill(child, SIGKILL);
}

static void a_signal_ends_a_wait_for_a_child_that_has_just_stopped(void) {
    int status, ends[2], child, parent = (pipe(ends), fork());
    if (parent == 0) {
        if ((child = fork()) == 0) pause();
        write(ends[1], &child, sizeof child);
        _exit(wait(NULL));
    }
    assert(read(ends[0], &child, sizeof child) > 0);
    usleep(1000);
    // This wakes the parent, which is paused, and so has not looked at its children again when the signal arrives.
    kill(parent, SIGSTOP), kill(child, SIGSTOP), kill(parent, SIGTERM), kill(parent, SIGCONT);
    assert(waitpid(parent, &status, 0) == parent && WTERMSIG(status) == SIGTERM);
    kill(child, SIGKILL);
}

static void count_fault(int number) { faults++; }

static void counter_keeps_handler_and_mask(void) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGSEGV);
    signal(SIGSEGV, count_fault);
    sigprocmask(SIG_BLOCK, &set, NULL);
    assert(read_counter() > 0);
    raise(SIGSEGV);
    assert(faults == 0);
    sigprocmask(SIG_UNBLOCK, &set, NULL);
    assert(faults == 1);
}

static void creat_modifies(const char *path) {
    struct stat old, new;
    fstat(creat(path, 0600), &old);
    usleep(30000);
    fstat(creat(path, 0600), &new);
    assert(old.st_mtim.tv_nsec != new.st_mtim.tv_nsec);
    unlink(path);
}

int main(int argc, char **argv) {
    mutexes_inherit_priority();
    stops_are_reported_once();
    a_signal_ends_a_wait_for_a_child_that_has_just_stopped();
    counter_keeps_handler_and_mask();
    creat_modifies(argv[1]);
    assert(syscall(SYS_gettimeofday, NULL, NULL) == 0);
    puts("ok");
}
