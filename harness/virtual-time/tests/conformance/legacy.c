// The calls that only x86-64 has.

CASE(legacy_files) {
    struct stat status;
    CALL(creat, "file", 0600);
    CALL(creat, ".");
    CALL(open, "file");
    CALL(open, "missing");
    CALL(mkdir, "folder", 0700);
    CALL(mkdir, "folder");
    CALL(rmdir, "folder");
    CALL(rmdir, "file");
    CALL(link, "file", "hard");
    CALL(link, "file", "hard");
    CALL(symlink, "file", "soft");
    CALL(symlink, "file", "soft");
    CALL(readlink, "soft", buffer, 9);
    CALL(readlink, "file", buffer, 9);
    CALL(rename, "hard", "moved");
    CALL(rename, "hard", "moved");
    CALL(unlink, "moved");
    CALL(unlink, "moved");
    CALL(mknod, "fifo", S_IFIFO);
    CALL(mknod, "fifo", S_IFIFO);
    CALL(chmod, "file", 0400);
    CALL(chmod, "missing");
    CALL(access, "file", R_OK);
    CALL(access, "file", W_OK);
    CALL(chown, "file", -1, -1);
    CALL(chown, "file", 0, 0);
    CALL(lchown, "soft", -1, -1);
    CALL(lchown, "missing");
    CALL(utime, "file", TIME(1, 2));
    CALL(utime, "file", BAD);
    CALL(utimes, "file", TIMER(1, 2, 3, 4));
    CALL(utimes, "file", TIMER(0, -1));
    CALL(futimesat, AT_FDCWD, "file", TIMER(5, 6, 7, 8));
    CALL(futimesat, CLOSED, "file");
    CALL(stat, "soft", BAD);
    CALL(stat, "soft", &status);
    SHOW(status.st_atim.tv_nsec);
    CALL(lstat, "missing", &status);
    CALL(lstat, "soft", &status);
    SHOW(status.st_mode);
    CALL(getdents, open(".", O_RDONLY), buffer, 999);
    CALL(getdents, CLOSED);
}

CASE(legacy_descriptors) {
    CALL(pipe, buffer);
    CALL(pipe, BAD);
    CALL(dup2, 4, 4);
    CALL(dup2, 4, 9);
    CALL(dup2, CLOSED, CLOSED);
    CALL(eventfd, 1);
    CALL(signalfd, -1, LONG(0), 8);
    CALL(signalfd, -1, BAD, 8);
    CALL(inotify_init);
    int set = CALL(epoll_create, 1);
    CALL(epoll_create, 0);
    CALL(epoll_wait, set, buffer, 1, 1);
    CALL(epoll_wait, set, buffer, 0);
    CALL(poll, NULL, 0, 1);
    CALL(poll, BAD, 1);
    CALL(poll, &(struct pollfd){CLOSED}, 1, -1);
    CALL(select, 5, NULL, LONG(1 << 4), NULL, TIME(0, 2000000));
    CALL(select, 0, NULL, NULL, NULL, TIME(0, 1));
    CALL(select, 0, NULL, NULL, NULL, TIME(-1));
}

CASE(legacy_processes) {
    VARIES(time, buffer);
    VARIES(time, BAD);
    VARIES(getpgrp);
    CALL(arch_prctl, 0);
    CALL(alarm, 1050);
    SHOW(RAW(SYS_alarm, 0) / 100);
    int child = RAW(SYS_fork);
    if (child == 0) _exit(3);
    show("fork()", status_of(child));
    if ((child = vfork()) == 0) _exit(4);
    show("vfork()", status_of(child));
    keep_interrupting(SA_RESTART);
    CALL(pause);
}
