// Mappings and shared memory.

CASE(mappings) {
    long page = getpagesize();
    int file = digits();
    char *at = (char *)VARIES(mmap, NULL, page, PROT_READ | PROT_WRITE, MAP_SHARED, file);
    TEXT(at);
    VARIES(mmap, NULL, page, PROT_READ | PROT_EXEC, MAP_PRIVATE, file);
    CALL(mmap, NULL, 0, PROT_READ, MAP_SHARED, file);
    CALL(mmap, NULL, page, PROT_READ, MAP_SHARED, CLOSED);
    CALL(mmap, NULL, page, PROT_READ, MAP_SHARED, udp());
    CALL(mmap, NULL, page, PROT_READ, MAP_SHARED, file, 1);
    CALL(msync, at, page, MS_SYNC);
    CALL(msync, at + 1, page, MS_SYNC);
    CALL(msync, at, page, ODD);
    CALL(mprotect, at, page, PROT_READ);
    CALL(mprotect, at + 1, page);
    CALL(madvise, at, page, MADV_DONTNEED);
    CALL(madvise, at, page, 999);
    CALL(mincore, at, page, buffer);
    CALL(mincore, at, page, BAD);
    CALL(mremap, at, page, 0);
    at = (char *)VARIES(mremap, at, page, 2 * page, MREMAP_MAYMOVE);
    CALL(munmap, at + 1, page);
    CALL(munmap, at, 2 * page);
    VARIES(brk, 0);
    CALL(memfd_create, "name");
    CALL(memfd_create, "name", 1 << 20);
    CALL(get_mempolicy, buffer);
    CALL(get_mempolicy, buffer, NULL, 0, NULL, ODD);
    CALL(set_mempolicy, 0);
    CALL(set_mempolicy, 99);
    CALL(mbind, 1, page);
    DIFFERS("absent", -ENOSPC, pkey_alloc);
    DIFFERS("unsupported", -ENOSYS, userfaultfd, ODD);
}

CASE(locked_memory) {
    CALL(mlock, buffer, 1);
    CALL(mlock2, buffer, 1, MLOCK_ONFAULT);
    CALL(mlock2, buffer, 1, ODD);
    CALL(munlock, buffer, 1);
    CALL(munlock, BAD, 1);
    CALL(mlockall, 0);
    CALL(mlockall, ODD);
    CALL(mlockall, MCL_ONFAULT);
    CALL(mlockall, MCL_FUTURE);
    CALL(munlockall);
    DIFFERS("ignored", 0, mlock, BAD, 1);
}

CASE(segments) {
    int segment = VARIES(shmget, 7, 100, IPC_CREAT | 0600);
    CALL(shmget, 7, 100, IPC_CREAT | IPC_EXCL);
    CALL(shmget, 8, 100);
    char *at = (char *)VARIES(shmat, segment);
    status_of(CHILD(strcpy(at, "shared")));
    TEXT(at);
    CALL(shmat, -1);
    CALL(shmdt, at);
    CALL(shmdt, at);
    CALL(shmctl, segment, IPC_RMID);
    CALL(shmctl, segment, IPC_STAT, buffer);
}
