// One thread waits for a mutex and one for a pipe. Two seconds later, the program prints the list of its threads.
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

void *take_twice(void *unused) {
    pthread_mutex_lock(&mutex);
    pthread_mutex_lock(&mutex);
    return unused;
}

void *await_input(void *unused) {
    int ends[2];
    if (pipe(ends) == 0) poll(&(struct pollfd){ends[0], POLLIN}, 1, 7000);
    return unused;
}

int main(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, take_twice, NULL);
    pthread_create(&thread, NULL, await_input, NULL);
    usleep(2500000);

    FILE *file = fopen("/dev/world-hosts", "w");
    fputs("{\"Nodes\": {\"ListThreads\": 0}}", file);
    fclose(file);
    file = fopen("/dev/shm/world-reply", "r");
    for (int byte; (byte = getc(file)) != EOF;) putchar(byte);
}
