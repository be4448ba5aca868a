// Registers over HTTP, with many ways to save them: store PORT HOW PATH
//
// `GET /x` reads and `PUT /x/5` writes; only keys of letters are stored, by the first. A reply has no length, and ends with
// its connection. HOW is a list of words, such as `map,memcpy,msync-values`; see `open_store` and `save`.
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

// The first page is a header, and the second has the values.
#define PAGE 4096

static const char *how;
static int values[128], file, durable, journal, is_restarted;
static char *view;
static aio_context_t context;

static int has(const char *word) { return strstr(how, word) != NULL; }

static void open_store(const char *path) {
    off_t length = has("large") ? 1L << 32 : 2 * PAGE;
    file = open(path, O_RDWR | O_CREAT, 0600);
    durable = open(path, O_WRONLY | O_DSYNC);
    is_restarted = pread(file, values, sizeof values, PAGE) > 0;
    assert(is_restarted || (ftruncate(file, length) == 0 && fsync(file) == 0));
    // A kill may have left a write unsynced, which clients are about to read.
    if (is_restarted && has("fsync")) fsync(file);

    if (has("map")) {
        view = mmap(NULL, length, PROT_READ, MAP_SHARED, file, 0);
        assert(mprotect(view, length, PROT_READ | PROT_WRITE) == 0);
    }
    if (has("aio")) assert(syscall(SYS_io_setup, 1, &context) == 0);
    if (has("journal")) journal = open("journal", O_WRONLY | O_CREAT | O_APPEND, 0600);
}

static void submit(struct iocb request) {
    struct iocb *list = &request;
    struct io_event event;
    request.aio_fildes = file;
    assert(syscall(SYS_io_submit, context, 1, &list) == 1);
    assert(syscall(SYS_io_getevents, context, 1, 1, &event, NULL) == 1);
}

static void save(void) {
    struct iocb write = {.aio_lio_opcode = IOCB_CMD_PWRITE, .aio_buf = (long)values, .aio_nbytes = sizeof values};
    write.aio_offset = PAGE;
    if (has("aio-sync-first")) submit((struct iocb){.aio_lio_opcode = IOCB_CMD_FSYNC});
    if (has("aio")) submit(write);
    if (has("memcpy")) memcpy(view + PAGE, values, sizeof values);
    if (has("pwrite")) assert(pwrite(file, values, sizeof values, PAGE) > 0);
    if (has("dsync-values")) assert(pwrite(durable, values, sizeof values, PAGE) > 0);

    if (has("aio-sync-last")) submit((struct iocb){.aio_lio_opcode = IOCB_CMD_FSYNC});
    if (has("dsync-header")) assert(pwrite(durable, "h", 1, 0) > 0);
    if (has("msync-header")) msync(view, PAGE, MS_SYNC);
    if (has("msync-values")) msync(view + PAGE, PAGE, MS_SYNC);
    if (has("fsync")) fsync(file);
}

static void serve(int client) {
    static int has_failed;
    char request[1024] = {0}, name[16], key;
    int value;
    if (read(client, request, sizeof request - 1) <= 0) return;

    if (sscanf(request, "PUT /%15[a-z]/%d", name, &value) == 2) {
        key = name[0];
        if (journal && write(journal, &key, 1) < 0) {
            if (has("exit")) exit(1);
            has_failed = 1;
            return;
        }
        // The mistake: after a full disk, writes are acknowledged and dropped.
        if (!(has_failed && has("give-up"))) values[key & 127] = value;
        save();
        dprintf(client, "HTTP/1.0 200 OK\r\n\r\n");
    } else if (sscanf(request, "GET /%c", &key) == 1) {
        if (is_restarted && has("lose-y") && key == 'y') return;
        dprintf(client, "HTTP/1.0 200 OK\r\n\r\n");
        if (has("slow-body")) usleep(100000);
        dprintf(client, values[key & 127] ? "%d" : "null", values[key & 127]);
    }
}

int main(int count, char **arguments) {
    assert(count == 4);
    how = arguments[2];
    signal(SIGPIPE, SIG_IGN);
    if (!has("cache")) open_store(arguments[3]);
    if (has("prepare")) return 0;

    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(arguments[1]))};
    address.sin_addr.s_addr = htonl(has("container") ? INADDR_ANY : INADDR_LOOPBACK);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    assert(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 64) == 0);
    for (;;) {
        int client = accept(listener, NULL, NULL);
        serve(client);
        close(client);
    }
}
