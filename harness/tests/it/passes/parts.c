// A replicated store whose parts can stop. usage: parts BEHAVIOURS PORT, or parts dump COPY
// The log is a shared file. Each node copies it, and an update is acknowledged once two of three copies have it.
// A behaviour that breaks something begins with the first restart of a run. With `here`, it affects only that node.
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WORD = 32, ENTRIES_MAX = 4096, POLL_US = 100000, POLLS_MAX = 4, SLOW_US = 1500000 };

// `old` is 0 unless the update is conditional. `applies` is filled in when the log is read.
typedef struct { int key, old, value, applies; } Entry;

static const char *behaviours;
static bool has_restarted;
static int leader_lock;

static bool is(const char *name) { return strstr(behaviours, name); }
static bool has_broken(const char *name) { return is(name) && (is("here") ? has_restarted : !access("../restarted", F_OK)); }

static int length(const char *path) {
    struct stat status;
    return stat(path, &status) ? 0 : status.st_size / sizeof(Entry);
}

// Reads a log, and returns the value of a key.
static int load(const char *path, int key, Entry *entries, int *count) {
    int file = open(path, O_RDONLY | O_CREAT, 0644), value = 0;
    *count = read(file, entries, ENTRIES_MAX * sizeof(Entry)) / sizeof(Entry);
    close(file);

    for (Entry *it = entries; it < entries + *count; it++) {
        it->applies = it->key == key && (!it->old || it->old == value);
        if (it->applies) value = it->value;
    }
    return value;
}

// Appends an entry, and returns its index.
static int append(const char *path, Entry entry) {
    int file = open(path, O_WRONLY | O_CREAT | O_APPEND, 0644);
    int index = write(file, &entry, sizeof entry) > 0 ? lseek(file, 0, SEEK_CUR) / sizeof entry : 0;
    close(file);
    return index;
}

static bool is_replicated(int index) {
    for (int polls = 0; polls < POLLS_MAX; polls++) {
        usleep(POLL_US);
        int copies = (length("../n1/copy") >= index) + (length("../n2/copy") >= index) + (length("../n3/copy") >= index);
        if (is("needs-n2") ? length("../n2/copy") >= index : copies >= (is("needs-all") ? 3 : 2)) return true;
    }
    return false;
}

static void answer(int client, char words[4][WORD]) {
    // A key is a letter, or `w` with a number above 256.
    int key = words[1][0] == 'w' ? atoi(words[1] + 1) : words[1][0];
    Entry entries[ENTRIES_MAX], update = {key, 0, atoi(words[2]), 0};
    int count;
    bool is_cas = !strcmp(words[0], "CAS");
    if (is_cas) update = (Entry){update.key, update.value ? update.value : -1, atoi(words[3]), 0};

    if ((is("only-leader") && flock(leader_lock, LOCK_EX | LOCK_NB)) || (has_restarted && is("node-refuses"))) {
        dprintf(client, "-REFUSED\r\n");
    } else if (!strcmp(words[0], "GET")) {
        int value = load("../log", update.key, entries, &count);
        dprintf(client, value ? ":%d\r\n" : "$-1\r\n", value);
    } else if (!strcmp(words[0], "COPY")) {
        load("copy", update.key, entries, &count);
        dprintf(client, "*%d\r\n", count);
        for (int at = 0; at < count; at++) dprintf(client, ":%d\r\n", entries[at].value);
    } else if (update.key == 'y' && has_broken("key-stops")) {
        dprintf(client, "-REFUSED\r\n");
    } else if (is_cas && (is("cas-never") || has_broken("cas-stops"))) {
        dprintf(client, ":0\r\n");
    } else {
        int index = append("../log", update);
        load("../log", update.key, entries, &count);
        dprintf(client, is_replicated(index) ? ":%d\r\n" : "-UNCONFIRMED\r\n", entries[index - 1].applies);
    }
}

static void *serve(void *argument) {
    FILE *input = fdopen((long)argument, "r");
    for (int count; fscanf(input, " *%d", &count) == 1;) {
        char words[4][WORD] = {""};
        for (int at = 0; at < count && fscanf(input, " $%*d %31s", words[at]) == 1; at++) continue;
        answer(fileno(input), words);
    }
    fclose(input);
    return NULL;
}

static void print_apply(int index) { dprintf(1, "{\"tribunal\":\"raft/1\",\"event\":\"apply\",\"index\":%d,\"value\":\"v\"}\n", index); }

static void *copy(void *unused) {
    while (has_restarted && is("copy-stops")) dprintf(1, "cannot install the snapshot\n"), sleep(1);

    int log = open("../log", O_RDONLY | O_CREAT, 0644), copied = length("copy"), slow_entries = 6;
    for (Entry entry;; usleep(POLL_US)) {
        while (pread(log, &entry, sizeof entry, copied * sizeof entry) > 0) {
            if (has_restarted && is("slow") && slow_entries-- > 0) usleep(SLOW_US);
            copied = append("copy", entry);
            if (is("events")) print_apply(copied);
        }
    }
    return unused;
}

int main(int count, char **arguments) {
    behaviours = arguments[1];
    if (is("dump")) {
        for (int index = 1; index <= length(arguments[2]); index++) print_apply(index);
        return 0;
    }

    signal(SIGPIPE, SIG_IGN);
    has_restarted = mkdir("started", 0755) != 0 && mkdir("../restarted", 0755) == 0;
    leader_lock = open("../leader", O_RDONLY | O_CREAT, 0644);

    pthread_t thread;
    pthread_create(&thread, NULL, copy, NULL);
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    struct sockaddr_in address = {AF_INET, htons(atoi(arguments[2])), {htonl(INADDR_LOOPBACK)}};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (;;) {
        long client = accept(listener, NULL, NULL);
        if (client >= 0 && pthread_create(&thread, NULL, serve, (void *)client) == 0) pthread_detach(thread);
    }
}
