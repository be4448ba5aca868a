// Hands out unique tickets over Redis's protocol. n1 issues them, and the other nodes ask it.
//
// usage: server MISTAKES NODE HOST PORT ISSUER_HOST ISSUER_PORT
//
// MISTAKES is a list such as `kill,known-line`. With `none`, the server is correct. A mistake that repeats a ticket is
// named after the fault that exposes it. The others print a line when they are made.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum { SECTOR = 512, TICKET = 64, LINE = 256 };
enum { WORK_MS = 20, RESERVATION_MS = 600, RESEND_MS = 150, GIVE_UP_MS = 1200 };

// The requests at which the mistakes that need no fault are made.
enum { KNOWN_AT = 8, MISTAKE_AT = 16 };

static char mistakes[LINE];
static bool is_issuer;
static struct sockaddr_in issuer_address;

static bool has(const char *mistake) {
    char word[LINE];
    snprintf(word, sizeof word, ",%s,", mistake);
    return strstr(mistakes, word) != NULL;
}

static bool makes(const char *mistake) {
    if (has(mistake)) dprintf(STDERR_FILENO, "made the mistake %s\n", mistake);
    return has(mistake);
}

static void quit(const char *why) {
    dprintf(STDERR_FILENO, "%s\n", why);
    _exit(1);
}

static long milliseconds(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void fail_assertion_if(const char *mistake) {
    if (!makes(mistake)) return;

    int file = open(getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), O_WRONLY | O_CREAT | O_APPEND, 0600);
    dprintf(file,
            "{\"antithesis_assert\": {\"assert_type\": \"always\", \"hit\": true, \"condition\": false, "
            "\"must_hit\": false, \"message\": \"avoids the mistake %s\"}}\n",
            mistake);
    close(file);
}

static void shut_down(int number) {
    if (makes("stop-crash")) raise(SIGSEGV);
    fail_assertion_if("last-assertion");
    _exit(0);
}

// The issuer. Its tickets look like `5f3a-7`. The log has one sector with the series, `5f3a`, for each number in use.

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int log_file;
// A file without data that is as long as the synced part of the log.
static int length_file;
static long used, requests;
static char series[TICKET / 2];
static bool is_stuck;

static bool append(void) {
    char sector[SECTOR + 1];
    snprintf(sector, sizeof sector, "%-*s", SECTOR, series);
    if (write(log_file, sector, SECTOR) < 0) return false;
    used++;
    return true;
}

static void sync_log(void) {
    if (fsync(log_file) == 0) {
        if (ftruncate(length_file, lseek(log_file, 0, SEEK_END)) != 0 && errno != ENOSPC) quit("cannot save the length");
        return;
    }
    // Mistake: trusts a second attempt.
    if (!has("sync-error") || fsync(log_file) != 0) quit("cannot sync the log");
}

static void open_log(void) {
    log_file = open("log", O_RDWR | O_CREAT | O_APPEND, 0600);
    length_file = open("length", O_RDWR | O_CREAT, 0600);
    bool is_truncated = lseek(log_file, 0, SEEK_END) < lseek(length_file, 0, SEEK_END);
    // Mistake: takes a truncated log for complete.
    if (is_truncated && !has("truncation")) quit("the log is truncated");

    lseek(log_file, 0, SEEK_SET);
    char sector[SECTOR + 1] = {0};
    for (ssize_t length; (length = read(log_file, sector, SECTOR)) != 0;) {
        if (length < 0) quit("cannot read the log");
        unsigned char bits = 0;
        for (int index = 0; index < length; index++) bits |= sector[index];

        bool is_damaged = bits && strspn(sector, "0123456789abcdef ") < (size_t)length;
        // Mistake: skips damaged records.
        if (is_damaged && !has("corruption") && !has("bit-flip")) quit("the log is damaged");
        if (bits && !is_damaged && used++ == 0) sscanf(sector, "%31s", series);
    }
    if (used > 0) {
        if (access("key", F_OK) != 0 && makes("installation")) quit("the key is lost");
        is_stuck = makes("stuck");
        return;
    }

    // Mistake: depends on a file of the first start that it never syncs.
    if (has("installation")) close(creat("key", 0600));

    // Mistake: takes an empty disk for the first start, and so begins the same series again.
    unsigned long number = 0;
    if (!has("wipe") && getrandom(&number, sizeof number, 0) < 0) quit("no random numbers");
    snprintf(series, sizeof series, "%lx", number);
    if (!append() || fsync(log_file) != 0) quit("cannot begin the log");
}

static bool reserve(char *ticket) {
    requests++;
    if (requests == KNOWN_AT) {
        makes("known-line");
        fail_assertion_if("known-assertion");
    }
    if (requests == MISTAKE_AT) {
        makes("line");
        fail_assertion_if("assertion");
    }

    // Mistake: numbers tickets by the time of day.
    snprintf(ticket, TICKET, "%s-%ld", series, has("clock") ? milliseconds(CLOCK_REALTIME) / WORK_MS : used);

    long reserved = milliseconds(CLOCK_MONOTONIC);
    usleep(WORK_MS * 1000);
    // Mistake: uses a number whose reservation has expired.
    if (milliseconds(CLOCK_MONOTONIC) - reserved > RESERVATION_MS) return has("pause");

    // Mistake: counts only in memory.
    if (has("kill")) {
        used++;
        return true;
    }
    // Mistake: ignores a failed write.
    if (!append()) return has("full-disk");
    // Mistake: does not sync.
    if (!has("disk")) sync_log();
    return true;
}

// Prints the lines for the properties that relate lines by a key.
static void report(const char *ticket) {
    bool is_due = requests == MISTAKE_AT;
    dprintf(STDERR_FILENO, "entering\n");
    if (is_due && makes("overlap")) dprintf(STDERR_FILENO, "entering\n");
    if (is_due && makes("twice")) dprintf(STDERR_FILENO, "issued %s\n", ticket);
    bool is_lost = (is_due && makes("lost")) || (used == KNOWN_AT && makes("known-lost"));
    if (!is_lost) dprintf(STDERR_FILENO, "issued %s\n", ticket);
    dprintf(STDERR_FILENO, "leaving\n");
}

static bool issue(char *ticket) {
    // Mistake: never writes again after a restart.
    while (is_stuck) pause();

    pthread_mutex_lock(&lock);
    bool is_issued = reserve(ticket);
    if (is_issued) report(ticket);
    pthread_mutex_unlock(&lock);
    return is_issued;
}

// A relay asks the issuer with `ASK 3` until `3 TICKET` comes back. The ticket is empty if the issuer refuses.

struct relay {
    int link;
    long request;
    char last[TICKET];
};

enum reply { ANSWERED, SILENT, BROKEN };

static void set_timeout(int socket, int option, long ms) {
    struct timeval time = {ms / 1000, ms % 1000 * 1000};
    setsockopt(socket, SOL_SOCKET, option, &time, sizeof time);
}

static bool connect_to_issuer(struct relay *relay) {
    relay->link = socket(AF_INET, SOCK_STREAM, 0);
    set_timeout(relay->link, SO_SNDTIMEO, GIVE_UP_MS);
    set_timeout(relay->link, SO_RCVTIMEO, RESEND_MS);
    return connect(relay->link, (struct sockaddr *)&issuer_address, sizeof issuer_address) == 0;
}

static enum reply receive(struct relay *relay) {
    char replies[16 * LINE], *rest;
    ssize_t length;
    while ((length = read(relay->link, replies, sizeof replies - 1)) > 0) {
        replies[length] = 0;
        for (char *line = strtok_r(replies, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
            long request = 0;
            char ticket[TICKET] = "";
            sscanf(line, "%ld %63s", &request, ticket);
            // Mistake: accepts a second reply to an earlier request.
            if (request == relay->request || has("packet")) {
                strcpy(relay->last, ticket);
                return ANSWERED;
            }
        }
    }
    return length < 0 && (errno == EAGAIN || errno == EINTR) ? SILENT : BROKEN;
}

static enum reply ask(struct relay *relay) {
    relay->request++;
    for (int attempt = 0; attempt < GIVE_UP_MS / RESEND_MS; attempt++) {
        dprintf(relay->link, "ASK %ld\n", relay->request);
        enum reply reply = receive(relay);
        if (reply != SILENT) return reply;
    }

    // Mistake: takes a silent issuer for dead, and continues its series.
    char *dash = strchr(relay->last, '-');
    if (!has("partition") || !dash) return SILENT;
    sprintf(dash, "-%ld", atol(dash + 1) + 1);
    return ANSWERED;
}

// Answers a client or a relay. A relay that repeats a request gets the same ticket.
static void *serve(void *argument) {
    int connection = (long)argument;
    FILE *input = fdopen(connection, "r");
    struct relay relay = {.link = -1};
    char line[LINE], ticket[TICKET] = "";
    long request, answered = 0;

    bool is_open = is_issuer || connect_to_issuer(&relay);
    while (is_open && fgets(line, sizeof line, input)) {
        if (sscanf(line, "ASK %ld", &request) == 1) {
            if (request != answered && !issue(ticket)) ticket[0] = 0;
            answered = request;
            dprintf(connection, "%ld %s\n", request, ticket);
        } else if (strncmp(line, "NEXT", 4) == 0) {
            enum reply reply = is_issuer ? (issue(relay.last) ? ANSWERED : SILENT) : ask(&relay);
            // Mistake: takes the previous ticket for the answer if the connection has broken.
            if (reply == BROKEN && has("reset")) reply = ANSWERED;
            if (reply == BROKEN) break;
            if (reply == ANSWERED && relay.last[0]) dprintf(connection, "+%s\r\n", relay.last);
            else dprintf(connection, "-REFUSED\r\n");
        }
    }

    if (!is_issuer) close(relay.link);
    fclose(input);
    return NULL;
}

// A static program cannot rely on `getaddrinfo`, so a name is looked up in /etc/hosts.
static struct sockaddr_in address_of(const char *host, const char *port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(port))};
    if (inet_aton(host, &address.sin_addr)) return address;

    FILE *hosts = fopen("/etc/hosts", "r");
    for (char word[LINE]; fscanf(hosts, "%255s", word) == 1 && strcmp(word, host) != 0;) {
        inet_pton(AF_INET, word, &address.sin_addr);
    }
    fclose(hosts);
    return address;
}

int main(int count, char **arguments) {
    if (count != 7) quit("expected six arguments");
    snprintf(mistakes, sizeof mistakes, ",%s,", arguments[1]);
    dprintf(STDERR_FILENO, "started with %s\n", arguments[1]);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, shut_down);

    // Not a mistake: such a server relies on a restart policy.
    if (has("give-up") && open("gave-up", O_CREAT | O_EXCL, 0600) >= 0) quit("giving up for now");

    is_issuer = strcmp(arguments[2], "n1") == 0;
    if (is_issuer) open_log();
    else issuer_address = address_of(arguments[5], arguments[6]);

    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    struct sockaddr_in address = address_of(arguments[3], arguments[4]);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) quit("cannot listen");
    for (;;) {
        pthread_t thread;
        long connection = accept(listener, NULL, NULL);
        if (connection >= 0 && pthread_create(&thread, NULL, serve, (void *)connection) == 0) pthread_detach(thread);
    }
}
