// The law of clocks: whatever the drift, the jumps and the pauses, each timer fires once and never early by its own clock,
// and all clocks of a host tick at one rate. A thread for each kind of timer checks that while its parent makes the faults.
// usage: clocks SEED RATE_PPM

#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define MS 1000000L
#define ROUNDS 12
#define FAULTS 10
// Other threads take their turns before one that is due.
#define SLACK (5 * MS)

#define ORDER(...) ({ int file = open("/dev/world-hosts", O_WRONLY); assert(dprintf(file, __VA_ARGS__) > 0 && !close(file)); })
#define PLACE(host) ORDER("{\"Place\": {\"process\": %d, \"host\": %d}}", getpid(), host)
#define SET_DATE(ahead, rate) ORDER("{\"SetClock\": {\"host\": 1, \"ahead_ns\": %ld, \"rate_ppm\": %d}}", (long)(ahead), rate)
#define SPEC(ns) ((struct timespec){(ns) / (1000 * MS), (ns) % (1000 * MS)})
#define VAL(ns) ((struct timeval){(ns) / (1000 * MS), (ns) % (1000 * MS) / 1000})

// The faults that have begun and ended, and the date before each.
static struct { _Atomic int begun, ended; long dates[FAULTS + 1]; } *faults;
static unsigned seed;

static long now(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000 * MS + time.tv_nsec;
}

static int await_signal(int signal) {
    sigset_t set;
    sigemptyset(&set), sigaddset(&set, signal);
    while (sigwaitinfo(&set, NULL) < 0) {}
    assert(sigtimedwait(&set, NULL, &SPEC(0)) < 0);
    return 0;
}

// Each kind of timer waits for a duration, or until a time. It returns -1 with EINTR if a pause has ended its wait.
#define KIND(name) static int name(clockid_t clock, long duration, long until)
KIND(sleeping) { return errno = clock_nanosleep(clock, 0, &SPEC(duration), NULL); }
KIND(sleeping_until) { return errno = clock_nanosleep(clock, TIMER_ABSTIME, &SPEC(until), NULL); }
KIND(polling) { return poll(NULL, 0, duration / MS); }
KIND(selecting) { return select(0, NULL, NULL, NULL, &VAL(duration)); }
KIND(epolling) { return epoll_wait(epoll_create1(0), &(struct epoll_event){0}, 1, duration / MS); }
KIND(futex) { return syscall(SYS_futex, &(int){0}, FUTEX_WAIT, 0, &SPEC(duration)); }
KIND(futex_until) {
    int operation = FUTEX_WAIT_BITSET | (clock == CLOCK_REALTIME ? FUTEX_CLOCK_REALTIME : 0);
    return syscall(SYS_futex, &(int){0}, operation, 0, &SPEC(until), NULL, FUTEX_BITSET_MATCH_ANY);
}
KIND(waiting_for_signal) { return sigtimedwait(&(sigset_t){0}, NULL, &SPEC(duration)); }
KIND(receiving) {
    int own = socket(AF_INET, SOCK_DGRAM, 0);
    setsockopt(own, SOL_SOCKET, SO_RCVTIMEO, &VAL(duration), sizeof(struct timeval));
    return recv(own, &(char){0}, 1, 0);
}
KIND(descriptor_until) {
    long count;
    int timer = timerfd_create(clock, 0);
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = SPEC(until)}, NULL);
    assert(read(timer, &count, 8) == 8 && count == 1 && !poll(&(struct pollfd){timer, POLLIN}, 1, 0));
    return 0;
}
KIND(alarming) {
    setitimer(ITIMER_REAL, &(struct itimerval){.it_value = VAL(duration)}, NULL);
    return await_signal(SIGALRM);
}
KIND(signalling_until) {
    timer_t timer;
    timer_create(clock, &(struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN + clock}, &timer);
    timer_settime(timer, TIMER_ABSTIME, &(struct itimerspec){.it_value = SPEC(until)}, NULL);
    return await_signal(SIGRTMIN + clock);
}

static const struct kind { const char *name; typeof(sleeping) *wait; clockid_t clock; } kinds[] = {
#define ON_UPTIME(name) {#name, name, CLOCK_MONOTONIC}
#define ON_BOTH(name) ON_UPTIME(name), {#name " a date", name, CLOCK_REALTIME}
    ON_UPTIME(sleeping), ON_UPTIME(polling), ON_UPTIME(selecting), ON_UPTIME(epolling), ON_UPTIME(futex),
    ON_UPTIME(waiting_for_signal), ON_UPTIME(receiving), ON_UPTIME(alarming),
    ON_BOTH(sleeping_until), ON_BOTH(futex_until), ON_BOTH(descriptor_until), ON_BOTH(signalling_until),
};
#define KINDS (sizeof kinds / sizeof *kinds)

static void *check_kind(void *argument) {
    const struct kind *kind = argument;
    unsigned draws = seed * 100 + (kind - kinds);
    for (int round = 0; round < ROUNDS; round++) {
        int first = faults->ended;
        long duration = (1 + rand_r(&draws) % 400) * MS, until = now(kind->clock) + duration;
        if (kind->wait(kind->clock, duration, until) && errno == EINTR) continue;

        // The date may have jumped back since the timer fired.
        long reached = now(kind->clock);
        for (int fault = first; kind->clock == CLOCK_REALTIME && fault < faults->begun; fault++)
            if (faults->dates[fault] > reached) reached = faults->dates[fault];
        if (reached < until || (faults->begun == first && reached > until + SLACK))
            printf("%s for %ld ns ends after %ld ns\n", kind->name, duration, reached - until + duration);
    }
    return NULL;
}

// A periodic timer counts every period, also while the thread reads the clock, which must never go back.
static void check_periods(void) {
    long period = (1 + seed % 50) * MS, began = now(CLOCK_MONOTONIC), last = began, total = 0, count;
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){SPEC(period), SPEC(began + period)}, NULL);

    while (total * period < 2000 * MS) {
        for (int readings = rand_r(&seed) % 20; readings--;) {
            assert(now(CLOCK_MONOTONIC) >= last);
            last = now(CLOCK_MONOTONIC);
        }
        assert(read(timer, &count, 8) == 8);
        total += count;
        assert(total * period > last - began - period && total * period <= now(CLOCK_MONOTONIC) - began);
    }
}

static void check_timers(void) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);

    pthread_t threads[KINDS];
    for (size_t index = 0; index < KINDS; index++) pthread_create(&threads[index], NULL, check_kind, (void *)&kinds[index]);
    check_periods();
    for (size_t index = 0; index < KINDS; index++) pthread_join(threads[index], NULL);
}

static void make_faults(pid_t child) {
    for (int fault = 0; fault <= FAULTS; fault++) {
        usleep(rand_r(&seed) % 400000);
        faults->dates[fault] = now(CLOCK_REALTIME) + SLACK / 100;
        faults->begun++;
        if (fault == FAULTS) SET_DATE(0, 1000000);
        else if (rand_r(&seed) % 2) SET_DATE((rand_r(&seed) % 2000 - 1000) * MS, 500000 << rand_r(&seed) % 3);
        else kill(child, SIGSTOP), usleep(rand_r(&seed) % 500000), kill(child, SIGCONT);

        // A date that a pause has let pass is not early either.
        if (now(CLOCK_REALTIME) > faults->dates[fault]) faults->dates[fault] = now(CLOCK_REALTIME);
        faults->ended++;
    }
}

// Reads a clock of a host.
static long shown(int host, clockid_t clock) { return PLACE(host), now(clock); }

int main(int count, char **arguments) {
    assert(count == 3);
    long rate = atol(arguments[2]);
    seed = atoi(arguments[1]);
    faults = mmap(NULL, sizeof *faults, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ORDER("{\"Nodes\": {\"Boot\": [1, %ld]}}", rate);
    long true_time = shown(0, CLOCK_MONOTONIC), uptime = shown(1, CLOCK_MONOTONIC), date = now(CLOCK_REALTIME);

    int status;
    pid_t child = fork();
    if (!child) check_timers(), exit(0);
    make_faults(child);
    assert(waitpid(child, &status, 0) == child && !status);

    // An hour shows a drift of one in a million.
    sleep(3600);
    true_time = shown(0, CLOCK_MONOTONIC) - true_time, uptime = shown(1, CLOCK_MONOTONIC) - uptime;
    assert(labs(now(CLOCK_REALTIME) - date - uptime) < MS / 10 && labs(true_time * rate / 1000000 - uptime) < MS / 10);
    puts("the law holds");
}
