// Files, folders and their attributes.

CASE(opening) {
    CALL(openat, AT_FDCWD, "new", O_CREAT | O_EXCL, 0600);
    CALL(openat, AT_FDCWD, "new", O_CREAT | O_EXCL, 0600);
    CALL(openat, AT_FDCWD, "missing");
    CALL(openat, AT_FDCWD, "");
    CALL(openat, AT_FDCWD, BAD);
    CALL(openat, AT_FDCWD, "new", O_DIRECTORY);
    CALL(openat, AT_FDCWD, ".", O_WRONLY);
    CALL(openat, CLOSED, "new");
    CALL(openat, AT_FDCWD, "/proc/meminfo");
    CALL(openat, AT_FDCWD, "/dev/urandom", O_CREAT | O_EXCL);
    CALL(mknodat, AT_FDCWD, "fifo", S_IFIFO | 0600);
    CALL(mknodat, AT_FDCWD, "fifo", S_IFIFO);
    symlink("fifo", "link");
    CALL(openat, AT_FDCWD, "fifo", O_WRONLY | O_NONBLOCK);
    CALL(openat, AT_FDCWD, "link", O_RDWR | O_NOFOLLOW);
    CALL(openat, AT_FDCWD, "link", O_RDWR);
    memset(buffer, 'x', 5000);
    CALL(openat, AT_FDCWD, buffer);
    DIFFERS("unsupported", -ENOSYS, openat2, AT_FDCWD, "new");
    DIFFERS("unsupported", -EOPNOTSUPP, name_to_handle_at, AT_FDCWD, "new");
}

CASE(contents) {
    int file = digits(), read_only = open("file", O_RDONLY);
    CALL(pwrite64, file, "a", 1, 1);
    CALL(pwrite64, file, "a", 1, -1);
    CALL(pwrite64, read_only, "a", 1);
    CALL(pwritev, file, VECTOR("b", 1), 1, 2);
    CALL(pwritev, file, BAD, 1);
    CALL(pwritev2, file, VECTOR("c", 1), 1, 0, 0, RWF_APPEND);
    CALL(pwritev2, file, VECTOR("c", 1), 1, 0, 0, ODD);
    CALL(pread64, file, buffer, 99);
    CALL(pread64, file, BAD, 1);
    TEXT(buffer);
    CALL(preadv, file, VECTOR(buffer, 99), 1, 4);
    CALL(preadv, CLOSED, VECTOR(buffer, 1), 1);
    CALL(preadv2, file, VECTOR(buffer, 3), 1, -1);
    CALL(preadv2, file, VECTOR(buffer, 3), 1, -2);
    CALL(lseek, file, 0, SEEK_CUR);
    CALL(lseek, file, -9, SEEK_SET);
    CALL(lseek, file, 99, SEEK_DATA);
    CALL(truncate, "file", 5);
    CALL(truncate, "file", -1);
    CALL(truncate, ".");
    CALL(ftruncate, file, 4);
    CALL(ftruncate, read_only, 4);
    CALL(fallocate, file, 0, 0, 2 << 20);
    CALL(fallocate, file, 0, 0, 0);
    CALL(fallocate, file, 0, -1, 2 << 20);
    CALL(fallocate, read_only, 0, 0, 2 << 20);
    CALL(fallocate, file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 2);
    DIFFERS("disks", -EOPNOTSUPP, fallocate, file, FALLOC_FL_COLLAPSE_RANGE, 0, 4096);
    CALL(lseek, file, 0, SEEK_END);
    CALL(fadvise64, file, 0, 0, POSIX_FADV_RANDOM);
    CALL(fadvise64, CLOSED);
    CALL(readahead, file, 0, 1);
    CALL(readahead, CLOSED);
}

CASE(syncs) {
    int file = digits();
    CALL(fsync, file);
    CALL(fsync, CLOSED);
    CALL(fsync, tcp());
    CALL(fdatasync, file);
    CALL(fdatasync, CLOSED);
    CALL(syncfs, file);
    CALL(syncfs, CLOSED);
    CALL(sync_file_range, file, 0, 0, SYNC_FILE_RANGE_WRITE);
    DIFFERS("ignored", 0, sync_file_range, CLOSED);
    // It cannot fail, and would natively wait for all disks of the machine.
    show("sync()", is_world ? RAW(SYS_sync) : 0);
}

CASE(file_status) {
    struct stat status;
    struct statx more;
    struct statfs disk;
    int file = digits();
    open_pipe(0);
    int kinds[] = {file, reader, tcp(), open("/dev/urandom", O_RDONLY)};
    for (int i = 0; i < 4; i++) CALL(fstat, kinds[i], &status), SHOW(status.st_mode), SHOW(status.st_size);
    CALL(fstat, CLOSED, &status);
    CALL(fstat, file, BAD);
    CALL(utimensat, AT_FDCWD, "file", TIMER(1, 2, 3, 4));
    CALL(utimensat, file, NULL, TIMER(0, UTIME_OMIT, 5, 6));
    CALL(utimensat, file, NULL, TIMER(0, -1));
    CALL(utimensat, file, NULL, BAD);
    CALL(utimensat, AT_FDCWD, "missing");
    CALL(newfstatat, AT_FDCWD, "missing", &status);
    CALL(newfstatat, AT_FDCWD, "file", &status, ODD);
    CALL(newfstatat, AT_FDCWD, "file", &status);
    SHOW(status.st_atim.tv_nsec);
    SHOW(status.st_mtime);
    SHOW(status.st_nlink);
    SHOW(status.st_uid);
    CALL(statx, AT_FDCWD, "file", 0, STATX_ALL, BAD);
    CALL(statx, file, "", AT_EMPTY_PATH, STATX_ALL, &more);
    SHOW(more.stx_ino == status.st_ino);
    SHOW(more.stx_mtime.tv_nsec);
    CALL(statfs, "missing", &disk);
    CALL(statfs, ".", &disk);
    CALL(fstatfs, file, BAD);
    CALL(fstatfs, file, &disk);
    SHOW_DIFFERS("disks", 64, disk.f_blocks * disk.f_bsize >> 30);
    stat("/", &status);
    SHOW_DIFFERS("user", 1000, status.st_uid);

    stat(".", &status);
    long before = status.st_mtim.tv_nsec;
    unlink("file");
    stat(".", &status);
    SHOW_DIFFERS("file-times", 0, status.st_mtim.tv_nsec - before);
}

CASE(times_of_a_link) {
    struct stat status;
    symlink(".", "link");
    CALL(utimensat, AT_FDCWD, "link", TIMER(1, 0, 2), AT_SYMLINK_NOFOLLOW);
    CALL(utimensat, AT_FDCWD, "link", TIMER(0, UTIME_OMIT, 3), AT_SYMLINK_NOFOLLOW);
    CALL(newfstatat, AT_FDCWD, "link", &status, AT_SYMLINK_NOFOLLOW);
    SHOW(status.st_atime);
}

CASE(names) {
    int here = open(".", O_RDONLY), file = digits();
    CALL(mkdirat, here, "folder", 0700);
    CALL(mkdirat, here, "folder");
    CALL(mkdirat, file, "folder");
    CALL(linkat, here, "file", here, "folder/hard");
    CALL(linkat, here, "folder", here, "hard");
    CALL(symlinkat, "file", here, "soft");
    CALL(symlinkat, "file", here, "soft");
    CALL(readlinkat, here, "soft", buffer, 3);
    CALL(readlinkat, here, "file", buffer, 9);
    CALL(readlinkat, here, "soft", buffer, 0);
    TEXT(buffer);
    dup2(tcp(), 20);
    CALL(readlinkat, here, "/proc/self/fd/20", buffer, 7);
    CALL(readlinkat, here, "/proc/self/fd/20", buffer, 0);
    TEXT(buffer);
    CALL(renameat, here, "soft", here, "moved");
    CALL(renameat, here, "file", here, "folder");
    CALL(renameat2, here, "file", here, "moved", RENAME_NOREPLACE);
    CALL(renameat2, here, "file", here, "moved", RENAME_EXCHANGE);
    CALL(unlinkat, here, "moved");
    CALL(unlinkat, here, "folder");
    CALL(unlinkat, here, "folder", AT_REMOVEDIR);
    CALL(getdents64, here, buffer, 1);
    CALL(getdents64, here, buffer, 999);
    CALL(getdents64, file, buffer, 999);
    CALL(chdir, "missing");
    CALL(chdir, "folder");
    CALL(getcwd, buffer, 1);
    CALL(getcwd, buffer, 99);
    CALL(fchdir, file);
    CALL(fchdir, here);
    CALL(chroot, "missing");
    CALL(chroot, "folder");
    CALL(openat, AT_FDCWD, "/hard");
}

CASE(modes) {
    int file = digits();
    CALL(umask, 077);
    CALL(umask, -1);
    CALL(fchmod, file, 0);
    CALL(fchmod, CLOSED);
    CALL(faccessat, AT_FDCWD, "file", R_OK);
    CALL(faccessat, AT_FDCWD, "file", ODD);
    CALL(fchmodat, AT_FDCWD, "file", 0400);
    CALL(fchmodat, AT_FDCWD, "missing");
    CALL(faccessat2, AT_FDCWD, "file", R_OK, AT_EACCESS);
    CALL(faccessat2, AT_FDCWD, "file", R_OK, ODD);
    CALL(fchown, file, 1000, -1);
    CALL(fchown, file, 0, 0);
    CALL(fchownat, AT_FDCWD, "file", -1, 1000);
    CALL(fchownat, AT_FDCWD, "missing");
    DIFFERS("unsupported", -ENOSYS, fchmodat2, AT_FDCWD, "file");
}

CASE(attributes) {
    int file = digits();
    CALL(setxattr, "file", "user.a", "1", 1);
    CALL(setxattr, "file", "user.a", "1", 1, ODD);
    CALL(lsetxattr, "file", "user.b", "22", 2);
    CALL(lsetxattr, "missing", "user.b");
    CALL(fsetxattr, file, "user.c", "333", 3);
    CALL(fsetxattr, file, BAD);
    CALL(getxattr, "file", "user.a");
    CALL(getxattr, "file", "user.d");
    CALL(lgetxattr, "file", "user.b", buffer, 9);
    CALL(lgetxattr, "file", "user.b", buffer, 1);
    CALL(fgetxattr, file, "user.c");
    CALL(fgetxattr, CLOSED, "user.c");
    CALL(listxattr, "file");
    CALL(listxattr, "missing");
    CALL(llistxattr, "file", buffer, 99);
    CALL(llistxattr, "file", buffer, 1);
    CALL(flistxattr, file);
    CALL(flistxattr, CLOSED);
    CALL(removexattr, "file", "user.a");
    CALL(removexattr, "file", "user.a");
    CALL(lremovexattr, "file", "user.b");
    CALL(lremovexattr, "file", "");
    CALL(fremovexattr, file, "user.c");
    CALL(fremovexattr, CLOSED, "user.c");
}

CASE(locks) {
    int first = digits(), second = digits();
    struct flock whole = {F_WRLCK};
    CALL(flock, first, LOCK_EX);
    CALL(flock, second, LOCK_SH | LOCK_NB);
    CALL(flock, second, 0);
    CALL(flock, CLOSED, LOCK_EX);
    CALL(fcntl, first, F_OFD_SETLKW, &whole);
    CALL(fcntl, second, F_OFD_SETLK, &whole);
    CALL(fcntl, second, F_SETLKW, BAD);
    keep_interrupting(0);
    CALL(flock, second, LOCK_EX);
    keep_interrupting(SA_RESTART);
    CHILD(usleep(30000));
    close(first);
    CALL(flock, second, LOCK_EX);
    CALL(fcntl, second, F_SETLKW, &whole);
}

CASE(watches) {
    int watcher = CALL(inotify_init1, IN_NONBLOCK);
    CALL(inotify_init1, ODD);
    CALL(inotify_add_watch, watcher, ".", IN_CREATE);
    CALL(inotify_add_watch, watcher, ".", 0);
    CALL(inotify_add_watch, watcher, "missing", IN_CREATE);
    CALL(inotify_add_watch, watcher, BAD, IN_CREATE);
    CALL(inotify_add_watch, udp(), ".", IN_CREATE);
    digits();
    CALL(read, watcher, buffer, 16);
    CALL(read, watcher, buffer, 99);
    CALL(read, watcher, buffer, 99);
    TEXT(buffer + 16);
    CALL(inotify_rm_watch, watcher, 1);
    CALL(inotify_rm_watch, watcher, 1);
    CALL(inotify_rm_watch, CLOSED, 1);
}
