// Three threads take turns, and print their order at the end. With the argument 1, they also log each turn.
#include <pthread.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static int is_verbose, turns;
static char order[301];

static void *work(void *name) {
    for (int round = 0; round < 100; round++) {
        order[turns++] = *(char *)name;
        if (is_verbose) {
            struct timespec now;
            clock_gettime(CLOCK_REALTIME, &now);
            printf("%ld.%09ld round %d\n", now.tv_sec, now.tv_nsec, round);
        }
        close(-1);
    }
    return NULL;
}

int main(int count, char **arguments) {
    static char buffer[BUFSIZ];
    setvbuf(stdout, buffer, _IOLBF, sizeof buffer);
    is_verbose = count > 1 && arguments[1][0] == '1';

    pthread_t threads[3];
    for (int i = 0; i < 3; i++) pthread_create(&threads[i], NULL, work, &"abc"[i]);
    for (int i = 0; i < 3; i++) pthread_join(threads[i], NULL);
    fprintf(stderr, "%s\n", order);
}
