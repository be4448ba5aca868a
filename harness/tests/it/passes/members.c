// A member of a cluster that hands out unique numbers over Redis's protocol. Files in the run's folder stand in for its
// consensus: `member-n2` exists while n2 is a member, and the length of `numbers` is the last number.
//
// usage: members BEHAVIOUR NODE PORT MEMBERS [join]
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NODES = 4, LINE = 64, REJOIN_US = 700000 };

static const char *behaviour;
static int self;
static bool was_added;
static _Atomic bool is_ready;
static _Atomic long last;

static bool is(const char *name) { return strcmp(behaviour, name) == 0; }

static bool exists(const char *path) { return access(path, F_OK) == 0; }

static int create(const char *path) { return open(path, O_WRONLY | O_CREAT | O_APPEND, 0600); }

static const char *shared(const char *kind, int node) {
    static __thread char path[LINE];
    snprintf(path, sizeof path, "../%s-n%d", kind, node);
    return path;
}

static void next(int client) {
    while (was_added && is("hangs-after-join")) pause();

    if (is_ready && !(was_added && is("refuses-after-join")) && exists(shared("member", self))) {
        int file = create("../numbers");
        if (is("ignores-and-repeats")) dprintf(client, ":1\r\n");
        else if (write(file, ".", 1) == 1) dprintf(client, ":%ld\r\n", last = lseek(file, 0, SEEK_CUR));
        close(file);
    } else if (last && is("answers-after-removal")) {
        dprintf(client, ":%ld\r\n", last);
    } else {
        if (last && is("exits-after-removal")) _exit(1);
        if (last && is("crashes-after-removal")) raise(SIGSEGV);
        dprintf(client, "-REFUSED\r\n");
    }
}

static const char *change(bool is_addition, int node) {
    if (is("refuses") || (is_addition && is("refuses-additions"))) return "-REFUSED";
    if (is("ignores") || is("ignores-and-repeats") || (is_addition && is("cannot-join"))) return "+OK";
    if (is("changes-twice") && mkdir("../first", 0755) && mkdir("../second", 0755)) return "-REFUSED";

    if (is_addition) close(create(shared("member", node)));
    else unlink(shared("member", node));
    return is("loses-answers") ? "-TIMEOUT" : "+OK";
}

static void *serve(void *argument) {
    int client = (long)argument, node;
    FILE *input = fdopen(client, "r");
    for (char line[LINE]; fgets(line, sizeof line, input);) {
        if (strncmp(line, "NEXT", 4) == 0) next(client);
        if (sscanf(line, "ADD-%d", &node) == 1) dprintf(client, "%s\r\n", change(true, node));
        if (sscanf(line, "REMOVE-%d", &node) == 1) dprintf(client, "%s\r\n", change(false, node));
        if (strncmp(line, "LIST", 4) == 0) {
            char list[LINE] = "";
            for (node = 1; node <= NODES; node++) {
                if (is("has-a-loner") && self == 2 && last ? node == self : exists(shared("member", node)))
                    sprintf(list + strlen(list), "n%d ", node);
            }
            dprintf(client, "+%s\r\n", list);
        }
    }
    fclose(input);
    return NULL;
}

// A node that is ready holds a lock.
static int count_ready(void) {
    int count = 0;
    for (int node = 1; node <= NODES; node++) {
        int file = create(shared("ready", node));
        count += flock(file, LOCK_SH | LOCK_NB) != 0;
        close(file);
    }
    return count;
}

// With `needs-majority`, a restarted node refuses clients for a while. Then it needs two others, or the operator's file.
static void *rejoin(void *has_data) {
    if (has_data && is("needs-majority")) {
        do usleep(REJOIN_US);
        while (unlink("bootstrap") != 0 && count_ready() < 2);
    }
    flock(create(shared("ready", self)), LOCK_EX);
    is_ready = true;
    return NULL;
}

int main(int count, char **arguments) {
    behaviour = arguments[1];
    self = atoi(arguments[2] + 1);
    was_added = count > 5;
    signal(SIGPIPE, SIG_IGN);

    bool has_data = exists("data");
    close(create("data"));
    if (was_added && is("cannot-join")) return 1;
    if (was_added && has_data && is("must-join-empty")) abort();
    if (!was_added && !has_data && strstr(arguments[4], arguments[2])) close(create(shared("member", self)));

    if (has_data && is("forgets-members")) {
        change(true, 1);
        change(false, NODES);
    }

    pthread_t thread;
    pthread_create(&thread, NULL, rejoin, (void *)has_data);
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    struct sockaddr_in address = {AF_INET, htons(atoi(arguments[3])), {htonl(INADDR_LOOPBACK)}};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (;;) {
        long client = accept(listener, NULL, NULL);
        if (client >= 0 && pthread_create(&thread, NULL, serve, (void *)client) == 0) pthread_detach(thread);
    }
}
