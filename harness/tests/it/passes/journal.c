// A store with a journal, which removes duplicates: journal PORT HOW PATH [again]
//
// It answers the lines `GET key` and `SET key value client call`, and rewrites its journal after every 40 updates.
// HOW lists its mistakes.

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CLIENTS 65536
#define KEYS 65536
#define REWRITE_EVERY 40

static const char *how;
static char journal_path[256], new_path[256];
static long values[KEYS], last_call[CLIENTS];
static int journal, folder;

// Returns the number of a key: a letter, or `w` with a number above 256.
static int number_of(const char *key) { return key[1] ? atoi(key + 1) % KEYS : key[0]; }

static void record(int file, int key, long value, long client, long call) {
    dprintf(file, "%d %ld %ld %ld\n", key, value, client, call);
}

static void rewrite(void) {
    if (strstr(how, "removes-first")) unlink(journal_path);
    close(journal);
    journal = open(new_path, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, 0600);
    for (int key = 1; key < KEYS; key++)
        if (values[key]) record(journal, key, values[key], 0, 0);
    for (long client = 1; client < CLIENTS && !strstr(how, "forgets-ids"); client++)
        if (last_call[client]) record(journal, 0, 0, client, last_call[client]);
    fsync(journal);
    rename(new_path, journal_path);
    fsync(folder);
}

static void answer(int connection, const char *line) {
    static int updates;
    char name[16], end;
    long value, client, call;
    if (sscanf(line, "GET %15s", name) == 1) {
        dprintf(connection, values[number_of(name)] ? "%ld\n" : "NONE\n", values[number_of(name)]);
    } else if (sscanf(line, "SET %15s %ld%c%ld %ld", name, &value, &end, &client, &call) != 5 || end != ' ' || client >= CLIENTS) {
        dprintf(connection, "ERR refused\n");
    } else if (call <= last_call[client]) {
        dprintf(connection, "OK\n");
    } else {
        values[number_of(name)] = value;
        last_call[client] = call;
        record(journal, number_of(name), value, client, call);
        fsync(journal);
        dprintf(connection, "OK\n");
        if (++updates % REWRITE_EVERY == 0) rewrite();
    }
}

int main(int count, char **arguments) {
    how = arguments[2];
    snprintf(journal_path, sizeof journal_path, "%s/journal", arguments[3]);
    snprintf(new_path, sizeof new_path, "%s/new", arguments[3]);
    if ((folder = open(arguments[3], O_RDONLY)) < 0) return 1;

    int key;
    long value, client, call;
    FILE *stored = count > 4 ? fopen(journal_path, "r") : NULL;
    while (stored && fscanf(stored, " %d %ld %ld %ld", &key, &value, &client, &call) == 4) {
        values[key] = value;
        last_call[client] = call;
    }
    journal = open(journal_path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    fsync(folder);

    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    struct sockaddr_in address = {AF_INET, htons(atoi(arguments[1])), {htonl(INADDR_LOOPBACK)}};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (;;) {
        char line[128] = "";
        int connection = accept(listener, NULL, NULL);
        if (read(connection, line, sizeof line - 1) > 0) answer(connection, line);
        close(connection);
    }
}
