// Is linked with `store.c`, and replaces its `fsync` after each write by the steps in $SAVE, such as `syncfs-other`.
// With `attribute` or `move`, the values survive only in an extended attribute, or in a file that was moved.
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#define PAGE 4096

static char values[512];

static int has(const char *word) { return strstr(getenv("SAVE"), word) != NULL; }

static void call_on(long call, const char *path) {
    int file = open(path, O_RDONLY);
    assert(syscall(call, file) == 0);
    close(file);
}

// Puts the values that have survived back into the store's file.
__attribute__((constructor)) static void recover(void) {
    if (!has("attribute") && !has("move")) return;
    mkdir("from", 0700), mkdir("to", 0700);
    int file = open("db", O_WRONLY | O_CREAT, 0600);
    if (has("attribute")) fgetxattr(file, "user.values", values, sizeof values);
    if (has("move") && read(open("to/values", O_RDONLY), values, sizeof values) < 0) assert(access("to/values", F_OK));
    assert(pwrite(file, values, sizeof values, PAGE) > 0);
    sync();
}

int fsync(int file) {
    assert(pread(file, values, sizeof values, PAGE) > 0);
    if (has("attribute")) assert(setxattr("db", "user.values", values, sizeof values, 0) == 0);
    if (has("move")) {
        int copy = open("from/values", O_WRONLY | O_CREAT | O_DSYNC, 0600);
        assert(write(copy, values, sizeof values) > 0 && rename("from/values", "to/values") == 0);
        close(copy);
    }

    if (has("fsync-file")) call_on(SYS_fsync, "db");
    if (has("fdatasync-file")) call_on(SYS_fdatasync, "db");
    if (has("fsync-source")) call_on(SYS_fsync, "from");
    if (has("fsync-target")) call_on(SYS_fsync, "to");
    if (has("syncfs-own")) call_on(SYS_syncfs, ".");
    if (has("syncfs-other")) call_on(SYS_syncfs, "/proc");
    return 0;
}
