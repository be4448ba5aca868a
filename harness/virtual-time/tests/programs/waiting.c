// The first thread waits for a second one without blocking, in the way that the argument names. It prints its count.
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "counter.h"

static volatile int is_set, rounds;
static volatile union { int whole; short half; } scratch;
static pthread_spinlock_t spinlock;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void *set(void *unused) {
    usleep(700000);
    pthread_mutex_lock(&mutex);
    pthread_spin_lock(&spinlock);
    is_set = 1;
    pthread_spin_unlock(&spinlock);
    pthread_mutex_unlock(&mutex);
    return unused;
}

#define WAY(name) if (strcmp(argv[argc - 1], name) == 0)

int main(int argc, char **argv) {
    long count = 0;
    int udp = socket(AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in nobody = {AF_INET, htons(9), {htonl(INADDR_LOOPBACK)}};
    pthread_t thread;
    pthread_spin_init(&spinlock, 0);
    pthread_create(&thread, NULL, set, NULL);

    WAY("widths") while (!is_set) scratch.whole = -1, scratch.half = 0;
    WAY("toggle") while (!is_set) __sync_fetch_and_xor(&scratch.whole, 3);
    WAY("mutex") while (!is_set) pthread_mutex_lock(&mutex), pthread_mutex_unlock(&mutex);
    WAY("spinlock") while (!is_set) pthread_spin_lock(&spinlock), pthread_spin_unlock(&spinlock);
    WAY("register") while (!is_set) count += 3;
    WAY("memory") while (!is_set) rounds++;
    WAY("limit") while (!is_set && count < 2000000000) count++;
    WAY("in-vain") while (!rounds && count < 2000000000) count++;
    WAY("yield") while (!is_set) sched_yield();
    WAY("counter") while (!is_set) scratch.whole = read_counter();
    WAY("log") while (!is_set) fputc('.', stderr);
    WAY("send") while (!is_set) sendto(udp, "?", 1, 0, (struct sockaddr *)&nobody, sizeof nobody);
    printf("%ld\n", count + rounds);
    return !is_set;
}
