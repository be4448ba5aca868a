// Accepts letters over HTTP, and has a worker that sends them: outbox api|worker PORT
//
// `PUT /5` accepts a letter, and the worker's `POST /` sends all accepted ones. `GET /accepted` and `GET /sent` list
// them, and `GET /distinct` lists each sent letter once.
#include <assert.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int letters[4096], accepted, sent;

static void list(FILE *reply, int count, int is_distinct) {
    char seen[4096] = {0};
    fputs("[0", reply);
    for (int index = 0; index < count; index++) {
        if (!is_distinct || !seen[letters[index]]++) fprintf(reply, ",%d", letters[index]);
    }
    fputs("]", reply);
}

static void serve(int client) {
    char request[1024] = {0};
    FILE *reply = fdopen(client, "w");
    if (read(client, request, sizeof request - 1) > 0) fputs("HTTP/1.0 200 OK\r\n\r\n", reply);

    if (sscanf(request, "PUT /%d", &letters[accepted]) == 1) accepted++;
    if (strstr(request, "POST /")) sent = accepted;
    if (strstr(request, "GET /accepted")) list(reply, accepted, 0);
    if (strstr(request, "GET /sent")) list(reply, sent, 0);
    if (strstr(request, "GET /distinct")) list(reply, sent, 1);
    fclose(reply);
}

int main(int count, char **arguments) {
    assert(count == 3);
    signal(SIGPIPE, SIG_IGN);
    struct sockaddr_in address = {AF_INET, htons(atoi(arguments[2])), {htonl(INADDR_LOOPBACK)}};

    while (strcmp(arguments[1], "worker") == 0) {
        int api = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(api, (struct sockaddr *)&address, sizeof address) == 0) dprintf(api, "POST /");
        usleep(100000);
        close(api);
    }

    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    assert(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 64) == 0);
    for (;;) serve(accept(listener, NULL, NULL));
}
