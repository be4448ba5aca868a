// Waiting for several descriptors, and for futexes.

#define EVENT(kinds) (&(struct epoll_event){kinds, {.u64 = 0x123456789}})

CASE(epoll_sets) {
    int set = CALL(epoll_create1, EPOLL_CLOEXEC), outer = epoll_create1(0);
    open_pipe(0);
    CALL(epoll_create1, ODD);
    CALL(epoll_create1, O_NONBLOCK);
    CALL(epoll_ctl, set, EPOLL_CTL_MOD, reader, EVENT(EPOLLIN));
    CALL(epoll_ctl, set, EPOLL_CTL_DEL, reader);
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, reader, BAD);
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, reader, EVENT(EPOLLIN));
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, reader, EVENT(EPOLLIN));
    CALL(epoll_ctl, set, 9, reader, EVENT(EPOLLIN));
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, set, EVENT(EPOLLIN));
    CALL(epoll_ctl, set, EPOLL_CTL_DEL, set);
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, digits(), EVENT(EPOLLIN));
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, CLOSED, EVENT(EPOLLIN));
    CALL(epoll_ctl, writer, EPOLL_CTL_ADD, reader, EVENT(EPOLLIN));
    CALL(epoll_ctl, set, EPOLL_CTL_MOD, reader, EVENT(EPOLLEXCLUSIVE));
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, writer, EVENT(EPOLLEXCLUSIVE | EPOLLONESHOT));
    CALL(epoll_ctl, outer, EPOLL_CTL_ADD, set, EVENT(EPOLLIN));
    CALL(epoll_ctl, set, EPOLL_CTL_ADD, outer, EVENT(EPOLLIN));
    DIFFERS("terminals", -EPERM, epoll_ctl, set, EPOLL_CTL_ADD, posix_openpt(O_RDWR | O_NOCTTY), EVENT(EPOLLIN));
}

CASE(epoll_reports) {
    struct epoll_event found[2];
    int set = epoll_create1(0);
    open_pipe(0);
    epoll_ctl(set, EPOLL_CTL_ADD, reader, EVENT(EPOLLIN | EPOLLET));
    CALL(epoll_pwait, set, found, 2, 1);
    CALL(epoll_pwait, set, found, 0);
    CALL(epoll_pwait, set, found, INT_MAX);
    CALL(epoll_pwait, reader, found, 1);
    CALL(epoll_pwait, CLOSED, found, 1);
    CALL(epoll_pwait, set, found, 1, 0, BAD, 8);
    CALL(epoll_pwait2, set, found, 2, MS(1));
    CALL(epoll_pwait2, set, found, 2, BAD);

    write(writer, "x", 1);
    epoll_ctl(set, EPOLL_CTL_ADD, writer, EVENT(EPOLLOUT | EPOLLONESHOT));
    CALL(epoll_pwait, set, found, 2, 0, LONG(0), 4);
    CALL(epoll_pwait2, set, found, 2, MS(-1));
    CALL(epoll_pwait2, set, found, 2, MS(0));
    CALL(epoll_pwait2, set, found, 2, MS(0));
    SHOW(found[0].events);
    SHOW(found[1].events);
    SHOW(found[1].data.u64);
    close(writer);
    CALL(epoll_pwait, set, found, 2, -1);
    SHOW(found[0].events);
    keep_interrupting(SA_RESTART);
    CALL(epoll_pwait, set, found, 2, -1);
}

CASE(poll_lists) {
    open_pipe(0);
    struct pollfd list[] = {{reader, POLLIN}, {-1, POLLIN, 7}, {writer, POLLWRNORM}, {CLOSED}, {digits(), POLLIN | POLLPRI}};
    long *left = MS(1);
    CALL(ppoll, list, 2, left);
    CALL(ppoll, NULL, 0, MS(0));
    CALL(ppoll, BAD, 1);
    CALL(ppoll, list, -1);
    CALL(ppoll, list, 5, MS(-1));
    CALL(ppoll, list, 5, BAD);
    CALL(ppoll, list, 5, NULL, LONG(0), 4);
    CALL(ppoll, list, 5);
    SHOW(left[1]);
    for (int i = 0; i < 5; i++) SHOW(list[i].revents);

    handle(SIGUSR1, SA_RESTART);
    block(SIGUSR1);
    raise(SIGUSR1);
    CALL(ppoll, list, 1, NULL, LONG(0), 8);
    SHOW(handled);
}

CASE(select_sets) {
    open_pipe(0);
    long readable = 1 << reader, writable = 1 << writer;
    CALL(pselect6, 9, &readable, &writable);
    CALL(pselect6, -1);
    CALL(pselect6, 9, BAD);
    CALL(pselect6, 31, LONG(1 << 30));
    CALL(pselect6, 9, LONG(1 << reader), NULL, NULL, MS(1));
    CALL(pselect6, 9, NULL, &writable, NULL, MS(-1));
    CALL(pselect6, 0, NULL, NULL, NULL, MS(0), BAD);
    SHOW(readable);
    SHOW(writable);
}

CASE(futex_arguments) {
    int word = 1, other = 5;
    CALL(futex, &word, FUTEX_WAIT, 0);
    CALL(futex, &word, FUTEX_WAIT_PRIVATE, 1, MS(1));
    CALL(futex, &word, FUTEX_WAIT, 1, MS(-1));
    CALL(futex, BAD, FUTEX_WAIT);
    CALL(futex, buffer + 1, FUTEX_WAIT, 7);
    CALL(futex, buffer + 1, FUTEX_WAKE, 1);
    CALL(futex, &word, FUTEX_WAKE, 1);
    CALL(futex, &word, 99);
    CALL(futex, &word, FUTEX_WAKE | FUTEX_CLOCK_REALTIME, 1);
    CALL(futex, &word, FUTEX_WAIT_BITSET, 1, MS(1), NULL, 1);
    CALL(futex, &word, FUTEX_WAIT_BITSET, 1, MS(1), NULL, 0);
    CALL(futex, &word, FUTEX_WAKE_BITSET, 1, NULL, NULL, 0);
    CALL(futex, &word, FUTEX_CMP_REQUEUE, 1, 1, &other, 0);
    CALL(futex, &word, FUTEX_CMP_REQUEUE, -1, 1, &other, 1);
    CALL(futex, &word, FUTEX_WAKE_OP, 1, 1, &other, FUTEX_OP(FUTEX_OP_ADD, -1, FUTEX_OP_CMP_EQ, 0));
    SHOW(other);

    word = 0;
    CALL(futex, &word, FUTEX_UNLOCK_PI);
    CALL(futex, &word, FUTEX_TRYLOCK_PI);
    CALL(futex, &word, FUTEX_LOCK_PI);
    CALL(futex, &word, FUTEX_UNLOCK_PI);
    DIFFERS("unsupported", -ENOSYS, futex, &word, FUTEX_WAIT_REQUEUE_PI, 7, NULL, &other);
}

CASE(futex_waiters) {
    int *words = mmap(NULL, 12, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int child = CHILD(_exit(-RAW(SYS_futex, words, FUTEX_WAIT, 0, TIME(30))));
    while (RAW(SYS_futex, words, FUTEX_CMP_REQUEUE, 0, 1, words + 1, 0) == 0) usleep(1000);
    CALL(futex, words, FUTEX_WAKE, 1);
    CALL(futex, words + 1, FUTEX_REQUEUE, 0, 1, words + 2);
    CALL(futex, words + 2, FUTEX_WAKE, 0);
    SHOW(status_of(child));
}
