// Runs a script of calls and faults, and prints the result of each step on a line.
// usage: run linux|world PERCENT SCRIPT
//
// Steps are separated by semicolons. Letters are sockets, and digits are hosts. Sockets do not block, and servers are at
// port 80. Each step begins at a fixed time, which PERCENT stretches.

#define _GNU_SOURCE
#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define HOSTS 3
// In milliseconds: a step that sends packets lasts longer than a delayed acknowledgement.
#define SETTLE 60
#define LATE 25
// The exit code if the machine was too busy to keep the times.
#define TOO_LATE 75

static _Atomic bool is_cut[HOSTS + 1][HOSTS + 1];
static bool is_linux;
static int percent;

static struct end {
    int descriptor, host;
    // The address of its connection's client, by which it finds the other end.
    struct sockaddr_in client;
    long sent, received;
    // True if it has filled its buffer, whose size Linux counts in its own way.
    bool has_filled;
} ends[26];

static struct sockaddr *address_of(int host) {
    static struct sockaddr_in address;
    address = (struct sockaddr_in){AF_INET, htons(80), {htonl(0x0a000000 + host)}};
    return (struct sockaddr *)&address;
}

#include "linux.h"

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static void order(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int file = open("/dev/world-hosts", O_WRONLY);
    assert(vdprintf(file, format, arguments) > 0 && !close(file));
}

// Opens the next sockets on a host, which has power from then on.
static void enter(int host) {
    if (is_linux) linux_enter(host);
    else order("{\"Place\": {\"process\": %d, \"host\": %d}}", getpid(), host);
}

static void apply_cuts(void) {
    char links[99] = "";
    for (int from = 1; from <= HOSTS; from++)
        for (int to = 1; to <= HOSTS; to++)
            if (is_cut[from][to]) sprintf(links + strlen(links), ",[%d,%d]", from, to);
    if (!is_linux) order("{\"Cut\": [%s]}", links + !!*links);
}

// Leaves a host's sockets to a process, and kills that.
static void kill_host(int host) {
    pid_t child = fork();
    if (!child) pause();
    for (struct end *end = ends; end < ends + 26; end++)
        if (end->host == host) close(end->descriptor), end->descriptor = -1;
    assert(!kill(child, SIGKILL) && waitpid(child, NULL, 0) == child);
}

static void power_off(int host) {
    if (is_linux) linux_power_off(host);
    else order("{\"PowerOff\": [%d, [%d, %d]]}", host, host % 3 + 1, (host + 1) % 3 + 1);
    kill_host(host);
}

static bool report(long result) {
    printf("%s", result < 0 ? strerrorname_np(errno) : "ok");
    return result >= 0;
}

static int set(struct end *end, const char *name, int value) {
    static const struct { const char *name; int level, option; } options[] = {
        {"reuse", SOL_SOCKET, SO_REUSEADDR},       {"send-buffer", SOL_SOCKET, SO_SNDBUF},
        {"receive-buffer", SOL_SOCKET, SO_RCVBUF}, {"low-water", SOL_SOCKET, SO_RCVLOWAT},
        {"keepalive", SOL_SOCKET, SO_KEEPALIVE},   {"idle", SOL_TCP, TCP_KEEPIDLE},
        {"interval", SOL_TCP, TCP_KEEPINTVL},      {"probes", SOL_TCP, TCP_KEEPCNT},
        {"timeout", SOL_TCP, TCP_USER_TIMEOUT},    {"no-delay", SOL_TCP, TCP_NODELAY},
        {"syn-count", SOL_TCP, TCP_SYNCNT},        {"linger2", SOL_TCP, TCP_LINGER2},
        {"defer", SOL_TCP, TCP_DEFER_ACCEPT},
    };
    int index = 0;
    while (strcmp(options[index].name, name)) index++;
    return setsockopt(end->descriptor, options[index].level, options[index].option, &value, sizeof value);
}

static void open_socket(struct end *end, int host) {
    enter(host);
    *end = (struct end){socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), host};
    report(set(end, "reuse", 1) | set(end, "send-buffer", 32768) | set(end, "receive-buffer", 8192));
}

static long send_bytes(struct end *end, int count) {
    char bytes[4096];
    for (int index = 0; index < count; index++) bytes[index] = (end->sent + index) % 101;
    long sent = send(end->descriptor, bytes, count, MSG_NOSIGNAL);
    end->sent += sent > 0 ? sent : 0;
    return sent;
}

static void send_some(struct end *end, int count) {
    long sent = send_bytes(end, count);
    if (end->has_filled && (sent >= 0 || errno == EAGAIN)) printf("open");
    else report(sent);
}

static void fill(struct end *end) {
    for (long before = -1; end->sent > before; usleep(10000)) {
        for (before = end->sent; send_bytes(end, 4096) > 0;) end->has_filled = true;
        if (errno != EAGAIN) break;
    }
    report(-1);
}

static struct end *other_end(struct end *end) {
    for (struct end *other = ends; other < ends + 26; other++)
        if (other != end && other->client.sin_port && !memcmp(&other->client, &end->client, sizeof end->client)) return other;
    return NULL;
}

static bool is_inexact(struct end *end) { return end->has_filled || (other_end(end) && other_end(end)->has_filled); }

// Reads until nothing more comes, and prints how much that was and why it stopped.
static void receive(struct end *end) {
    char bytes[4096];
    long before = end->received, count;
    do {
        while ((count = recv(end->descriptor, bytes, sizeof bytes, 0)) > 0)
            for (int index = 0; index < count; index++) assert(bytes[index] == end->received++ % 101);
    } while (count < 0 && errno == EAGAIN && end->received > before && poll(&(struct pollfd){end->descriptor, POLLIN}, 1, 20));

    struct end *other = other_end(end);
    if (end->received > before && other && other->has_filled) printf(end->received == other->sent ? "all" : "part");
    else printf("%ld", end->received - before);
    printf(" %s", count ? strerrorname_np(errno) : "end");
}

static void show_queues(struct end *end) {
    const int requests[] = {SIOCINQ, SIOCOUTQ};
    for (int index = 0, count; index < 2; index++) {
        printf(index ? " " : "");
        if (ioctl(end->descriptor, requests[index], &count)) report(-1);
        // After a failed `connect`, Linux has a leftover here.
        else if (requests[index] == SIOCOUTQ && !end->sent) printf("-");
        else printf(count && is_inexact(end) ? "some" : "%d", count);
    }
}

static void show_option(struct end *end, int level, int name) {
    unsigned char value[4] = {0};
    if (getsockopt(end->descriptor, level, name, value, &(socklen_t){sizeof value})) report(-1);
    else if (name == SO_ERROR) printf("%s", *value ? strerrorname_np(*value) : "none");
    else printf("%d", *value);
}

static void await(struct end *end, int events, int timeout) {
    struct pollfd polled = {end->descriptor, events};
    long began = now();
    if (!poll(&polled, 1, timeout * percent / 100)) return (void)printf("nothing");

    // Segments that are repeated together need not arrive together.
    long waited = now() - began;
    if (timeout) usleep(5000), poll(&polled, 1, 0);
    const struct { int event; char letter; } names[] = {{POLLIN, 'i'}, {POLLOUT, 'o'}, {POLLRDHUP, 'r'}, {POLLHUP, 'h'}, {POLLERR, 'e'}};
    for (int index = 0; index < 5; index++)
        if (polled.revents & names[index].event) putchar(names[index].letter);
    if (timeout) printf(" @%ld", waited);
}

static void close_socket(struct end *end, struct linger linger) {
    long began = now();
    setsockopt(end->descriptor, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
    report(close(end->descriptor));
    end->descriptor = -1;
    if (linger.l_linger) printf(" @%ld", now() - began);
}

// Carries out a step, and returns how many milliseconds it lasts.
static int run(const char *step) {
    char verb[16], first[16] = "", second[16] = "";
    int third = 0;
    sscanf(step, "%15s %15s %15s %d", verb, first, second, &third);
    struct end *end = &ends[*first >= 'a' ? *first - 'a' : 0];
    int one = atoi(first), number = atoi(second);
    socklen_t length = sizeof end->client;

#define STEP(name, duration, ...) if (!strcmp(verb, name)) { __VA_ARGS__; return duration; }
    STEP("wait", one, report(0))
    STEP("cut", 0, is_cut[one][number] = true; apply_cuts(); report(0))
    STEP("heal", 0, memset(is_cut, 0, sizeof is_cut); apply_cuts(); report(0))
    STEP("kill", SETTLE, kill_host(one); report(0))
    STEP("off", SETTLE, power_off(one); report(0))
    STEP("on", 0, enter(one); report(0))
    STEP("socket", 0, open_socket(end, number))
    STEP("set", 0, report(set(end, second, third)))
    STEP("listen", 0, report(bind(end->descriptor, address_of(end->host), length) ?: listen(end->descriptor, number)))
    STEP("connect", SETTLE, report(connect(end->descriptor, address_of(number), length));
         getsockname(end->descriptor, &end->client, &length))
    STEP("accept", 0, struct end *new = &ends[*second - 'a']; new->host = end->host;
         report(new->descriptor = accept4(end->descriptor, &new->client, &length, SOCK_NONBLOCK)))
    STEP("send", SETTLE, send_some(end, number))
    STEP("fill", 3 * SETTLE, fill(end))
    STEP("receive", SETTLE, receive(end))
    STEP("shutdown", SETTLE, report(shutdown(end->descriptor, *second == 'r' ? SHUT_RD : *second == 'w' ? SHUT_WR : SHUT_RDWR)))
    STEP("close", SETTLE, close_socket(end, (struct linger){0, 0}))
    STEP("linger", 1200 * number + SETTLE, close_socket(end, (struct linger){1, number}))
    STEP("poll", third ? third + SETTLE : 0, await(end, *second == 'i' ? POLLIN | POLLRDHUP : POLLOUT, third))
    STEP("state", 0, show_option(end, SOL_TCP, TCP_INFO))
    STEP("error", 0, show_option(end, SOL_SOCKET, SO_ERROR))
    STEP("queues", 0, show_queues(end))
    STEP("peer", 0, report(getpeername(end->descriptor, &(struct sockaddr_in){0}, &length)))
    abort();
}

int main(int count, char **arguments) {
    assert(count == 4);
    is_linux = !strcmp(arguments[1], "linux");
    percent = atoi(arguments[2]);
    for (struct end *end = ends; end < ends + 26; end++) end->descriptor = -1;

    if (is_linux) linux_start(arguments[3]);
    else order("{\"BackOff\": true}");
    for (int host = 1; host <= HOSTS && !is_linux; host++)
        order("{\"GiveAddress\": {\"host\": %d, \"address\": \"10.0.0.%d\"}}", host, host);

    long next = now();
    for (char *step; (step = strsep(&arguments[3], ";"));) {
        if (next > now()) poll(NULL, 0, next - now());
        if (now() > next + LATE) return TOO_LATE;
        next += run(step) * percent / 100;
        putchar('\n');
    }
}
