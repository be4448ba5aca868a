// usage: inputs create FILE            creates a file
//        inputs stop FILE              needs the file, and 3 s to stop at SIGRTMIN+3
//        inputs serve PORT READ        a register over HTTP, which answers the read with that number with OK
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int stop_slowly(const char *file) {
    if (access(file, F_OK) != 0) return 1;
    if (open("/running", O_CREAT | O_EXCL, 0600) < 0) dprintf(2, "unclean stop\n");

    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGRTMIN + 3);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    sigwaitinfo(&signals, NULL);
    sleep(3);
    return unlink("/running");
}

static int serve(int port, int wrong_read) {
    struct sockaddr_in address = {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), reads = 0;
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 8) != 0) return 1;

    char value[32] = "null";
    for (;;) {
        char request[1024] = "";
        int client = accept(listener, NULL, NULL);
        if (read(client, request, sizeof request - 1) > 0) {
            int is_read = sscanf(request, "PUT /%31s", value) != 1;
            const char *body = is_read && ++reads == wrong_read ? "OK" : value;
            dprintf(client, "HTTP/1.0 200 OK\r\nContent-Length: %zu\r\n\r\n%s", strlen(body), body);
        }
        close(client);
    }
}

int main(int count, char **arguments) {
    if (strcmp(arguments[1], "create") == 0) return creat(arguments[2], 0600) < 0;
    if (strcmp(arguments[1], "stop") == 0) return stop_slowly(arguments[2]);
    return serve(atoi(arguments[2]), atoi(arguments[3]));
}
