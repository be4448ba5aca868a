// Clocks, sleeping and timers.

CASE(clocks) {
    long time[2], state[64] = {0};
    for (int clock = 0; clock < 8; clock++) CALL(clock_gettime, clock, time);
    CALL(clock_gettime, 10, time);
    CALL(clock_gettime, 99, time);
    CALL(clock_gettime, CLOCK_TAI, time);
    CALL(clock_gettime, CLOCK_MONOTONIC, BAD);
    CALL(clock_gettime, ~NOBODY * 8 + 2, time);
    CALL(clock_getres, CLOCK_MONOTONIC, NULL);
    CALL(clock_getres, 99, time);
    CALL(gettimeofday, time, buffer);
    CALL(gettimeofday, NULL, NULL);
    CALL(gettimeofday, BAD, NULL);
    CALL(gettimeofday, NULL, BAD);
    VARIES(adjtimex, state);
    CALL(adjtimex, BAD);
    VARIES(clock_adjtime, CLOCK_REALTIME, state);
    CALL(clock_adjtime, CLOCK_MONOTONIC, state);
    CALL(clock_adjtime, 99, state);
    state[0] = ADJ_FREQUENCY;
    CALL(adjtimex, state);
    DIFFERS("privileged", -EPERM, clock_settime, CLOCK_MONOTONIC, time);
    DIFFERS("privileged", -EPERM, settimeofday, BAD, NULL);
}

CASE(usage) {
    struct rusage used;
    struct sysinfo machine;
    VARIES(times, buffer);
    VARIES(times, NULL);
    CALL(times, BAD);
    CALL(getrusage, RUSAGE_CHILDREN, &used);
    CALL(getrusage, RUSAGE_THREAD, &used);
    CALL(getrusage, 7, &used);
    CALL(getrusage, RUSAGE_SELF, BAD);
    CALL(getrusage, RUSAGE_SELF, &used);
    SHOW_DIFFERS("processor-time", 0, used.ru_maxrss + used.ru_utime.tv_usec);
    CALL(sysinfo, &machine);
    CALL(sysinfo, BAD);
    SHOW_DIFFERS("machine", 8, machine.totalram >> 30);
}

CASE(sleeping) {
    long left[2] = {0};
    CALL(nanosleep, MS(1));
    CALL(nanosleep, MS(0), BAD);
    CALL(nanosleep, MS(1000));
    CALL(nanosleep, TIME(-1, 0));
    CALL(nanosleep, BAD);
    CALL(nanosleep, NULL);
    CALL(clock_nanosleep, CLOCK_MONOTONIC, 0, MS(1));
    CALL(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, MS(1));
    CALL(clock_nanosleep, CLOCK_BOOTTIME, ODD, MS(1));
    CALL(clock_nanosleep, 99, 0, MS(1));
    CALL(clock_nanosleep, CLOCK_MONOTONIC_RAW, 0, MS(1));
    CALL(clock_nanosleep, CLOCK_THREAD_CPUTIME_ID, 0, MS(1));
    CALL(clock_nanosleep, CLOCK_MONOTONIC, 0, NULL);
    CALL(clock_nanosleep, CLOCK_MONOTONIC, 0, MS(-1));

    keep_interrupting(SA_RESTART);
    CALL(nanosleep, TIME(1050), left);
    SHOW(left[0] / 100);
    CALL(clock_nanosleep, CLOCK_MONOTONIC, 0, TIME(2050), left);
    SHOW(left[0] / 100);
    CALL(nanosleep, TIME(LONG_MAX));
    CALL(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, TIME(LONG_MAX));
}

CASE(interval_timers) {
    long old[4];
    CALL(setitimer, ITIMER_REAL, TIMER(7, 0, 1050));
    CALL(setitimer, 9, TIMER(0));
    CALL(setitimer, ITIMER_REAL, BAD);
    CALL(setitimer, ITIMER_REAL, TIMER(0, 0, 9, 1000000));
    CALL(setitimer, ITIMER_PROF, TIMER(0, 0, -1));
    CALL(getitimer, 9, old);
    CALL(getitimer, ITIMER_REAL, BAD);
    CALL(getitimer, ITIMER_REAL, old);
    SHOW(old[0]);
    SHOW(old[2] / 100);
    CALL(setitimer, ITIMER_REAL, TIMER(7), old);
    CALL(getitimer, ITIMER_REAL, old);
    SHOW(old[0] + old[2]);
    CALL(setitimer, ITIMER_PROF, TIMER(0, 0, 1000));
    CALL(getitimer, ITIMER_PROF, old);
    SHOW_DIFFERS("processor-time", 0, old[2]);
}

CASE(posix_timers) {
    int timer, other;
    long old[4];
    siginfo_t told;
    block(SIGALRM);
    CALL(timer_create, CLOCK_MONOTONIC, NULL, &other);
    CALL(timer_create, CLOCK_REALTIME, NULL, &timer);
    CALL(timer_create, 99, NULL, &other);
    CALL(timer_create, CLOCK_MONOTONIC_RAW, NULL, &other);
    CALL(timer_create, CLOCK_MONOTONIC, BAD, &other);
    CALL(timer_create, CLOCK_MONOTONIC, NULL, BAD);
    struct sigevent no_signal = {.sigev_signo = 99}, no_way = {.sigev_signo = SIGALRM, .sigev_notify = 9};
    struct sigevent no_thread = {.sigev_signo = SIGALRM, .sigev_notify = SIGEV_THREAD_ID, ._sigev_un._tid = NOBODY};
    CALL(timer_create, CLOCK_MONOTONIC, &no_signal, &other);
    CALL(timer_create, CLOCK_MONOTONIC, &no_way, &other);
    CALL(timer_create, CLOCK_MONOTONIC, &no_thread, &other);

    CALL(timer_settime, timer, 0, TIMER(3, 0, 1050));
    CALL(timer_settime, 77, 0, TIMER(0));
    CALL(timer_settime, -1, 0, TIMER(0));
    CALL(timer_settime, timer, 0, NULL);
    CALL(timer_settime, timer, 0, BAD);
    CALL(timer_settime, timer, 0, TIMER(0, -1, 1));
    CALL(timer_gettime, 77, old);
    CALL(timer_gettime, -1, old);
    CALL(timer_gettime, timer, BAD);
    CALL(timer_gettime, timer, old);
    SHOW(old[0]);
    SHOW(old[2] / 100);
    CALL(timer_settime, timer, 0, TIMER(0, 0, 0, 1000), old);
    CALL(rt_sigtimedwait, SET(SIGALRM), &told, NULL, 8);
    SHOW(told.si_code == SI_TIMER);
    SHOW(told.si_value.sival_int == timer);
    CALL(timer_getoverrun, timer);
    CALL(timer_getoverrun, 77);
    CALL(timer_getoverrun, -1);

    CALL(timer_settime, timer, 0, TIMER(0, 1000000, 0, 1000000));
    usleep(10000);
    CALL(rt_sigtimedwait, SET(SIGALRM), &told, NULL, 8);
    SHOW_DIFFERS("overruns", 0, told.si_overrun);
    CALL(timer_delete, timer);
    CALL(timer_delete, timer);
    CALL(timer_delete, -1);
}

CASE(timer_descriptors) {
    long old[4], count;
    int timer = CALL(timerfd_create, CLOCK_MONOTONIC, TFD_NONBLOCK);
    CALL(timerfd_create, 99);
    CALL(timerfd_create, CLOCK_MONOTONIC, ODD);
    CALL(timerfd_create, CLOCK_BOOTTIME_ALARM);
    CALL(timerfd_settime, timer, 0, TIMER(3, 0, 1050));
    CALL(timerfd_settime, timer, ODD, TIMER(0));
    CALL(timerfd_settime, timer, 0, BAD);
    CALL(timerfd_settime, CLOSED, 0, TIMER(0));
    CALL(timerfd_settime, digits(), 0, TIMER(0));
    CALL(timerfd_gettime, CLOSED, old);
    CALL(timerfd_gettime, udp(), old);
    CALL(timerfd_gettime, timer, BAD);
    CALL(timerfd_gettime, timer, old);
    SHOW(old[0]);
    SHOW(old[2] / 100);
    CALL(read, timer, &count, 8);
    CALL(timerfd_settime, timer, TFD_TIMER_ABSTIME, TIMER(0, 0, 0, 1), old);
    SHOW(events(timer, POLLIN));
    CALL(read, timer, &count, 7);
    CALL(read, timer, &count, 8);
    SHOW(count);
    CALL(write, timer, &count, 8);
}
