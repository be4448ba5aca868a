// Polls and reads a connection in the ways that a shortcut must take or leave: with one thread, and then with two.

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int sender, receiver, count;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void await_bytes(void) {
    assert(poll(&(struct pollfd){receiver, POLLIN}, 1, -1) == 1);
}

static void read_in_all_ways(void) {
    char bytes[8], *volatile nowhere = NULL;
    assert(write(sender, "abcde", 5) == 5);
    await_bytes();
    assert(recv(receiver, bytes, 8, MSG_PEEK) == 5);
    await_bytes();
    assert(recv(sender, bytes, 8, MSG_DONTWAIT) == -1 && errno == EAGAIN);
    await_bytes();
    assert(recv(receiver, bytes, 2, 0) == 2 && !memcmp(bytes, "ab", 2));
    await_bytes();
    assert(recv(receiver, bytes, 8, 0) == 3 && !memcmp(bytes, "cde", 3));
    assert(recv(receiver, bytes, 8, MSG_DONTWAIT) == -1 && errno == EAGAIN);

    assert(write(sender, "fg", 2) == 2);
    await_bytes();
    assert(read(receiver, bytes, 8) == 2 && !memcmp(bytes, "fg", 2));

    assert(write(sender, "h", 1) == 1);
    await_bytes();
    assert(recv(receiver, nowhere, 8, 0) == -1 && errno == EFAULT);
    recv(receiver, bytes, 8, MSG_DONTWAIT);
}

static void *contend(void *unused) {
    for (int round = 0; round < 50; round++) {
        pthread_mutex_lock(&mutex);
        int seen = count;
        usleep(100);
        count = seen + 1;
        pthread_mutex_unlock(&mutex);
        usleep(10);
    }
    return unused;
}

int main(void) {
    struct sockaddr_in address = {AF_INET, htons(7000), {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert(!bind(listener, (void *)&address, sizeof address) && !listen(listener, 1));
    sender = socket(AF_INET, SOCK_STREAM, 0);
    assert(!connect(sender, (void *)&address, sizeof address));
    receiver = accept(listener, NULL, NULL);
    read_in_all_ways();

    pthread_t other;
    pthread_create(&other, NULL, contend, NULL);
    // The first round patches `read`.
    read_in_all_ways();
    read_in_all_ways();
    contend(NULL);
    pthread_join(other, NULL);
    printf("%d\n", count);
}
