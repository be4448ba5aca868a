// Processes, threads, users and limits.

CASE(children) {
    int status;
    siginfo_t told;
    CALL(wait4, -1);
    CALL(wait4, INT_MIN);
    open_pipe(0);
    int child = CHILD(read(reader, buffer, 1), RAW(SYS_exit_group, 7));
    CALL(wait4, child, &status, WNOHANG);
    CALL(wait4, NOBODY);
    CALL(wait4, child, &status, ODD);
    CALL(wait4, child, &status, WNOWAIT);
    CALL(waitid, P_PID, child, &told, WEXITED | WNOHANG);
    CALL(waitid, P_PID, child, &told, 0);
    CALL(waitid, 9, child, &told, WEXITED);
    CALL(waitid, P_PID, 0, &told, WEXITED);
    write(writer, "x", 1);
    CALL(waitid, P_ALL, 0, &told, WEXITED | WNOWAIT);
    show("exit_group(7)", told.si_status);
    VARIES(wait4, 0, &status, 0, buffer);
    SHOW(status);
    show("exit(300)", status_of(CHILD(RAW(SYS_exit, 300))));
}

CASE(stopped_children) {
    int status;
    handle(SIGCHLD, SA_RESTART);
    int child = CHILD(raise(SIGSTOP));
    VARIES(wait4, child, &status, WUNTRACED);
    SHOW(status);
    SHOW_DIFFERS("stopped-children", 0, handled);
    CALL(tgkill, child, child, SIGCONT);
    SHOW(status_of(child));
}

CASE(programs) {
    char *arguments[] = {"sh", "-c", "exit 3", NULL};
    digits();
    CALL(clone, CLONE_THREAD);
    CALL(clone3, buffer, 1);
    CALL(execve, "missing", arguments);
    CALL(execve, "file", arguments);
    CALL(execve, BAD);
    CALL(execveat, CLOSED, "sh", arguments);
    SHOW(status_of(CHILD(RAW(SYS_execve, "/bin/sh", arguments))));
    SHOW(status_of(CHILD(RAW(SYS_execveat, open("/bin", O_PATH), "sh", arguments))));
}

CASE(sessions) {
    SHOW(VARIES(getpid) == RAW(SYS_gettid));
    VARIES(gettid);
    VARIES(getppid);
    VARIES(setsid);
    CALL(setsid);
    CALL(setpgid, 0, 0);
    CALL(setpgid, 0, -1);
    CALL(getpgid, NOBODY);
    CALL(getsid, NOBODY);
    SHOW(getsid(0) == getpid() && getpgid(0) == getpid());
    VARIES(set_tid_address, buffer);
    CALL(get_robust_list, 0, buffer, buffer + 8);
    CALL(get_robust_list, NOBODY, buffer, buffer);
    CALL(set_robust_list, buffer, 1);
}

CASE(users) {
    CALL(getuid);
    CALL(geteuid);
    CALL(getgid);
    CALL(getegid);
    CALL(getresuid, buffer, buffer, buffer);
    CALL(getresuid, BAD);
    CALL(getresgid, buffer, buffer, buffer);
    CALL(getresgid, BAD);
    CALL(setuid, 1000);
    CALL(setuid, 0);
    CALL(setgid, 1000);
    CALL(setgid, 0);
    CALL(setreuid, -1, 1000);
    CALL(setreuid, 0, 0);
    CALL(setregid, -1, 1000);
    CALL(setregid, 0, 0);
    CALL(setresuid, -1, 1000, -1);
    CALL(setresuid, 0, 0, 0);
    CALL(setresgid, -1, 1000, -1);
    CALL(setresgid, 0, 0, 0);
    CALL(setfsuid, 0);
    CALL(setfsgid, 0);
    CALL(setgroups, 0);
    CALL(getgroups, -1, buffer);
    DIFFERS("user", 0, getgroups, 0);

    struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3};
    CALL(capget, &header, buffer);
    CALL(capget, BAD, buffer);
    CALL(capset, &header, buffer);
    CALL(capset, &header, BAD);
}

CASE(scheduling) {
    long mask[128];
    CALL(sched_yield);
    VARIES(sched_getaffinity, 0, sizeof mask, mask);
    SHOW_DIFFERS("machine", 1, mask[0]);
    CALL(sched_getaffinity, 0, 4, mask);
    CALL(sched_getaffinity, 0, 1001, mask);
    CALL(sched_getaffinity, NOBODY, sizeof mask, mask);
    CALL(sched_getaffinity, 0, sizeof mask, BAD);
    CALL(sched_setaffinity, 0, sizeof mask, mask);
    DIFFERS("ignored", 0, sched_setaffinity, 0, 8, LONG(0));
    CALL(getcpu, buffer, buffer);
    CALL(getcpu, NULL, NULL);
    CALL(getcpu, BAD);
    CALL(sched_getparam, 0, buffer);
    CALL(sched_getparam, -1, buffer);
    CALL(sched_setparam, 0, INT(0));
    CALL(sched_setparam, 0, INT(5));
    CALL(sched_getattr, 0, buffer, 48);
    CALL(sched_getattr, 0, buffer, 1);
    CALL(sched_setattr, 0, buffer);
    CALL(sched_setattr, 0, NULL);
    CALL(sched_setscheduler, 0, SCHED_BATCH, INT(0));
    CALL(sched_setscheduler, 0, 99, INT(0));
    CALL(sched_getscheduler, 0);
    CALL(sched_getscheduler, NOBODY);
    CALL(sched_get_priority_max, SCHED_FIFO);
    CALL(sched_get_priority_max, 99);
    CALL(sched_get_priority_min, SCHED_FIFO);
    CALL(sched_get_priority_min, 99);
    CALL(setpriority, PRIO_PROCESS, 0, 19);
    CALL(setpriority, 9);
    CALL(getpriority, PRIO_PROCESS, 0);
    CALL(getpriority, 9);
    CALL(ioprio_set, 1, 0, 3 << 13);
    CALL(ioprio_set, 9);
    CALL(ioprio_get, 1, 0);
    CALL(ioprio_get, 9);
    CALL(membarrier, 0);
    CALL(membarrier, ODD);
}

CASE(limits) {
    struct rlimit limit, low = {5, 50}, higher = {5, 51}, inverted = {9, 8};
    CALL(getrlimit, 99, &limit);
    CALL(getrlimit, RLIMIT_NOFILE, BAD);
    CALL(getrlimit, RLIMIT_NOFILE, NULL);
    CALL(getrlimit, RLIMIT_NOFILE, &limit);
    SHOW_DIFFERS("limits", 65536, limit.rlim_cur);
    CALL(setrlimit, RLIMIT_NOFILE, &inverted);
    CALL(setrlimit, RLIMIT_NOFILE, NULL);
    CALL(setrlimit, 99, &low);
    CALL(setrlimit, RLIMIT_NOFILE, &low);
    CALL(setrlimit, RLIMIT_NOFILE, &higher);
    CALL(prlimit64, NOBODY, RLIMIT_NOFILE);
    CALL(prlimit64, 0, RLIMIT_NOFILE, BAD);
    CALL(prlimit64, 0, RLIMIT_NOFILE, NULL, &limit);
    SHOW(limit.rlim_max);
    for (int i = 0; i < 3; i++) CALL(socket, AF_INET, SOCK_STREAM);
    CALL(pipe2, buffer);
}

CASE(settings) {
    struct utsname names;
    CALL(prctl, PR_SET_NAME, "name");
    CALL(prctl, PR_GET_NAME, buffer);
    CALL(prctl, PR_SET_DUMPABLE, 0);
    CALL(prctl, PR_GET_DUMPABLE);
    CALL(prctl, PR_SET_DUMPABLE, 7);
    CALL(prctl, PR_SET_PDEATHSIG, 99);
    CALL(prctl, 9999);
    TEXT(buffer);
    CALL(uname, BAD);
    CALL(uname, &names);
    TEXT(names.machine);
    SHOW_DIFFERS("machine", 0, strcmp(names.release, "5.15.0"));
    DIFFERS("addresses", 0x40000, personality, 0xffffffff);
}

CASE(refused_calls) {
    DIFFERS("absent", -ENOSYS, rseq);
    DIFFERS("unsupported", -ENOSYS, pidfd_open, getpid());
    DIFFERS("unsupported", -ENOSYS, pidfd_send_signal, CLOSED);
    DIFFERS("unsupported", -ENOSYS, pidfd_getfd, CLOSED);
    DIFFERS("unsupported", -EINVAL, seccomp, 2, 0, INT(0));
    DIFFERS("unsupported", -ENOSYS, landlock_create_ruleset, NULL, 0, 1);
    DIFFERS("privileged", -EPERM, ptrace, 2, NOBODY);
    DIFFERS("privileged", -EPERM, unshare, 0);
    DIFFERS("privileged", -EPERM, setns, CLOSED);
    DIFFERS("privileged", -EPERM, mount, NULL, "missing");
    DIFFERS("privileged", -EPERM, umount2, "missing");
    DIFFERS("privileged", -EPERM, sethostname, "name", 4);
    DIFFERS("privileged", -EPERM, bpf, -1);
    DIFFERS("privileged", -EACCES, perf_event_open, NULL);
}
