// Checks clocks and timers. With an argument, it also sets the date, which it can do only in a world.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define MS 1000000L
#define SECOND (1000 * MS)

static long now(clockid_t clock) {
    struct timespec time;
    assert(clock_gettime(clock, &time) == 0);
    return time.tv_sec * SECOND + time.tv_nsec;
}

static struct timespec spec(long time) { return (struct timespec){time / SECOND, time % SECOND}; }

static long expiries(int timer) {
    uint64_t count;
    return read(timer, &count, sizeof count) < 0 ? -errno : (long)count;
}

static sigset_t alarm_signal;

static timer_t start_alarm(clockid_t clock, int flags, long first, long period) {
    timer_t timer;
    assert(timer_create(clock, NULL, &timer) == 0);
    assert(timer_settime(timer, flags, &(struct itimerspec){spec(period), spec(first)}, NULL) == 0);
    return timer;
}

static void timers_that_begin_in_the_past_keep_count_and_phase(void) {
    long first = now(CLOCK_REALTIME) - 2500 * SECOND;
    struct itimerspec setting = {spec(1000 * SECOND), spec(first)};
    int timer = timerfd_create(CLOCK_REALTIME, 0);
    assert(timerfd_settime(timer, TFD_TIMER_ABSTIME, &setting, NULL) == 0 && expiries(timer) == 3);
    assert(timerfd_gettime(timer, &setting) == 0 && setting.it_value.tv_sec / 100 == 4);

    timer_t alarm = start_alarm(CLOCK_REALTIME, TIMER_ABSTIME, first, 1000 * SECOND);
    assert(sigwaitinfo(&alarm_signal, NULL) == SIGALRM && timer_getoverrun(alarm) == 2);
    timer_delete(alarm);
}

static void sleep_takes_no_processor_time(void) {
    timer_t alarm = start_alarm(CLOCK_PROCESS_CPUTIME_ID, 0, 100 * MS, 0);
    assert(sigtimedwait(&alarm_signal, NULL, &(struct timespec){0, 200 * MS}) == -1);
    timer_delete(alarm);
}

static void bad_arguments_are_refused(void) {
    struct timespec time = {0, 1};
    assert(clock_gettime(10, &time) == -1 && errno == EINVAL);
    assert(clock_gettime(99, &time) == -1 && errno == EINVAL);
    assert(clock_nanosleep(CLOCK_MONOTONIC_RAW, 0, &time, NULL) == EOPNOTSUPP);
    assert(timerfd_create(CLOCK_PROCESS_CPUTIME_ID, 0) == -1 && errno == EINVAL);
    struct itimerspec setting = {{0, SECOND}, {1, 0}};
    assert(timerfd_settime(timerfd_create(CLOCK_MONOTONIC, 0), 0, &setting, NULL) == -1 && errno == EINVAL);
}

static long ahead, jump;

static void *jump_after_a_second(void *unused) {
    sleep(1);
    int hosts = open("/dev/world-hosts", O_WRONLY);
    ahead += jump;
    assert(dprintf(hosts, "{\"SetClock\":{\"host\":0,\"ahead_ns\":%ld,\"rate_ppm\":1000000}}", ahead) > 0);
    close(hosts);
    return unused;
}

enum way { SLEEP, FUTEX, DESCRIPTOR, ALARM, RELATIVE, CANCELLED };

// Waits for ten seconds of the date, while that jumps. Returns how many seconds that took.
static long wait_through(enum way way, long seconds) {
    pthread_t thread;
    jump = seconds * SECOND;
    long began = now(CLOCK_MONOTONIC), date = now(CLOCK_REALTIME) + 10 * SECOND;
    struct itimerspec setting = {.it_value = spec(way == RELATIVE ? 10 * SECOND : date)};
    pthread_create(&thread, NULL, jump_after_a_second, NULL);

    if (way == SLEEP) {
        assert(clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &setting.it_value, NULL) == 0);
    } else if (way == FUTEX) {
        sem_t semaphore;
        sem_init(&semaphore, 0, 0);
        assert(sem_timedwait(&semaphore, &setting.it_value) == -1 && errno == ETIMEDOUT);
    } else if (way == ALARM) {
        start_alarm(CLOCK_REALTIME, TIMER_ABSTIME, date, 0);
        assert(sigwaitinfo(&alarm_signal, NULL) == SIGALRM);
    } else {
        int timer = timerfd_create(CLOCK_REALTIME, 0);
        int flags = (way == RELATIVE ? 0 : TFD_TIMER_ABSTIME) | (way == DESCRIPTOR ? 0 : TFD_TIMER_CANCEL_ON_SET);
        assert(timerfd_settime(timer, flags, &setting, NULL) == 0);
        assert(poll(&(struct pollfd){timer, POLLIN}, 1, -1) == 1);
        assert(expiries(timer) == (way == CANCELLED ? -ECANCELED : 1));
    }

    pthread_join(thread, NULL);
    return (now(CLOCK_MONOTONIC) - began + SECOND / 2) / SECOND;
}

static void waits_follow_the_date(void) {
    for (enum way way = SLEEP; way <= ALARM; way++) {
        assert(wait_through(way, -50) == 60);
        assert(wait_through(way, 4) == 6);
        assert(wait_through(way, 3600) == 1);
    }
    assert(wait_through(RELATIVE, 3600) == 10);
    assert(wait_through(CANCELLED, -50) == 1);
}

int main(int count, char **arguments) {
    sigemptyset(&alarm_signal);
    sigaddset(&alarm_signal, SIGALRM);
    sigprocmask(SIG_BLOCK, &alarm_signal, NULL);

    timers_that_begin_in_the_past_keep_count_and_phase();
    sleep_takes_no_processor_time();
    bad_arguments_are_refused();
    if (count > 1) waits_follow_the_date();
    puts("ok");
}
