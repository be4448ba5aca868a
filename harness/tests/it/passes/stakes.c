// Registers over lines of TCP, with a log: stakes PORT HOW
//
// A request is `CLIENT CALL VERB KEY VALUE`, and only an update with a new CALL takes effect. HOW is a list of words.
#include <assert.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define KEYS 4096
#define CALLS (1 << 16)

struct update {
    char key[16], value[16];
    int call;
};

static const char *how;
static struct update values[KEYS];
static char is_applied[CALLS];
static int journal, is_restarted, requests;
static double started;

static int has(const char *word) { return strstr(how, word) != NULL; }

static double seconds(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static struct update *find(const char *key) {
    struct update *slot = values;
    while (slot->key[0] && strcmp(slot->key, key)) slot++;
    return slot;
}

static void apply(struct update update) {
    *find(update.key) = update;
    is_applied[update.call] = 1;
}

static void recover(void) {
    is_restarted = access("log", F_OK) == 0;
    journal = open("log", O_RDWR | O_CREAT | O_APPEND, 0600);

    off_t length = lseek(journal, 0, SEEK_END), tail = 40 * sizeof(struct update);
    lseek(journal, has("reads-only-tail") && length > tail ? length - tail : 0, SEEK_SET);
    for (struct update update; read(journal, &update, sizeof update) == sizeof update;)
        if (!has("forgets-all")) apply(update);
}

// Returns the reply, or NULL if there is none.
static const char *answer(const char *request) {
    struct update update = {0};
    char verb[8];
    if (sscanf(request, "%*d %d %7s %15s %15s", &update.call, verb, update.key, update.value) < 3) return NULL;
    if (strlen(request) > 60) return "ERR too long";

    double uptime = seconds() - started;
    requests++;
    if (has("slow-to-lead") && uptime < 2.5) return "ERR not leader";
    if (has("lease-ends") && is_restarted && uptime > 60) return "ERR no lease";
    if (has("rare-error") && is_restarted && requests % 40 == 0) return "ERR closed connection";
    if (has("leaks") && requests > 900) return "ERR pool exhausted";
    if (has("exits") && requests == 20) exit(1);

    if (!strcmp(verb, "GET")) return find(update.key)->value[0] ? find(update.key)->value : "null";
    // `definite` does not list this refusal.
    if (has("declines-deletes") && !strcmp(verb, "DEL") && update.call % 2) return "DECLINED";
    if (is_applied[update.call]) return has("drops-retries") && update.call % 2 ? NULL : "OK";
    assert(write(journal, &update, sizeof update) == sizeof update);
    apply(update);
    if (has("repeats-deletes") && !strcmp(verb, "DEL")) is_applied[update.call] = 0;
    return "OK";
}

int main(int count, char **arguments) {
    assert(count == 3);
    how = arguments[2];
    started = seconds();
    signal(SIGPIPE, SIG_IGN);
    recover();

    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(arguments[1]))};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    assert(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 64) == 0);
    for (;;) {
        char request[256] = {0};
        int client = accept(listener, NULL, NULL);
        const char *reply = read(client, request, sizeof request - 1) > 0 ? answer(request) : NULL;
        if (reply) dprintf(client, "%s\n", reply);
        close(client);
    }
}
