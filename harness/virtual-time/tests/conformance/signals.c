// Sending, blocking and awaiting signals.

CASE(sending_signals) {
    int self = getpid();
    siginfo_t queued = {.si_code = SI_QUEUE};
    handle(SIGUSR1, 0);
    CALL(kill, self, 0);
    CALL(kill, self, SIGUSR1);
    CALL(kill, self, 99);
    CALL(kill, NOBODY, SIGUSR1);
    CALL(kill, -NOBODY, 0);
    CALL(kill, INT_MIN, 0);
    CALL(tkill, self, SIGUSR1);
    CALL(tkill, NOBODY, 0);
    CALL(tkill, 0, 0);
    CALL(tgkill, self, self, SIGUSR1);
    CALL(tgkill, self, self, 99);
    CALL(tgkill, NOBODY, self, SIGSTOP);
    CALL(rt_sigqueueinfo, self, SIGUSR1, &queued);
    CALL(rt_sigqueueinfo, self, SIGUSR1, BAD);
    CALL(rt_sigqueueinfo, NOBODY, SIGUSR1, &queued);
    CALL(rt_tgsigqueueinfo, self, self, SIGUSR1, &queued);
    CALL(rt_tgsigqueueinfo, self, NOBODY, SIGUSR1, &queued);
    // Each handler has returned by this call.
    show("rt_sigreturn()", handled);

    int child = CHILD(for (;;) pause());
    usleep(1000);
    CALL(tgkill, child, child, SIGKILL);
    SHOW(status_of(child));
}

CASE(signal_actions) {
    long pending;
    stack_t stack = {buffer, 0, sizeof buffer}, small = {buffer, 0, 1};
    CALL(rt_sigaction, SIGSEGV, NULL, buffer, 8);
    CALL(rt_sigaction, SIGSEGV, BAD, NULL, 8);
    CALL(rt_sigaction, SIGSEGV, buffer, NULL, 4);
    CALL(rt_sigaction, SIGKILL, buffer, NULL, 8);
    CALL(rt_sigaction, 99, NULL, NULL, 8);
    CALL(rt_sigprocmask, SIG_BLOCK, SET(SIGUSR1), NULL, 8);
    CALL(rt_sigprocmask, 9, SET(SIGUSR1), NULL, 8);
    raise(SIGUSR1);
    CALL(rt_sigpending, &pending, 8);
    CALL(rt_sigpending, BAD, 8);
    SHOW(pending);
    CALL(sigaltstack, &stack);
    CALL(sigaltstack, &small);
    handle(SIGUSR2, SA_ONSTACK);
    raise(SIGUSR2);
    CALL(restart_syscall);
}

CASE(awaiting_signals) {
    block(SIGUSR1);
    CALL(rt_sigtimedwait, SET(SIGUSR1), NULL, MS(1), 8);
    CALL(rt_sigtimedwait, SET(SIGUSR1), NULL, MS(-1), 8);
    CALL(rt_sigtimedwait, SET(SIGUSR1), NULL, MS(1), 4);
    CALL(rt_sigtimedwait, BAD, NULL, NULL, 8);
    CHILD(usleep(1000), kill(getppid(), SIGUSR1), pause());
    CALL(rt_sigtimedwait, SET(SIGUSR1), NULL, NULL, 8);
    keep_interrupting(SA_RESTART);
    CALL(rt_sigsuspend, BAD, 8);
    CALL(rt_sigsuspend, LONG(0), 4);
    CALL(rt_sigsuspend, LONG(0), 8);
    CALL(rt_sigtimedwait, SET(SIGUSR1), NULL, NULL, 8);
}

CASE(signal_descriptors) {
    struct signalfd_siginfo told;
    block(SIGUSR1);
    open_pipe(O_NONBLOCK);
    int signals = CALL(signalfd4, -1, SET(SIGUSR2), 8, SFD_NONBLOCK);
    CALL(signalfd4, -1, BAD, 8);
    CALL(signalfd4, -1, LONG(0), 4);
    CALL(signalfd4, -1, LONG(0), 8, ODD);
    CALL(signalfd4, CLOSED, LONG(0), 8);
    CALL(signalfd4, writer, LONG(0), 8);
    CALL(write, writer, "x", 1);
    raise(SIGUSR1);
    CALL(read, signals, &told, sizeof told);
    CALL(read, signals, &told, 1);
    CALL(signalfd4, signals, SET(SIGUSR1), 8);
    SHOW(events(signals, 0));
    CALL(read, signals, &told, sizeof told);
    SHOW(told.ssi_signo);
    SHOW(events(signals, 0));
}

CASE(restarts) {
    open_pair(SOCK_STREAM);
    keep_interrupting(0);
    CALL(read, reader, buffer, 1);
    keep_interrupting(SA_RESTART);
    CHILD(usleep(50000), write(writer, "x", 1));
    CALL(read, reader, buffer, 1);
    setsockopt(reader, SOL_SOCKET, SO_RCVTIMEO, TIME(1000), 16);
    CALL(read, reader, buffer, 1);
}
