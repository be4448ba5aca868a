// TCP, UDP and Unix sockets. Each case has its own ports.

#include <linux/sockios.h>

#define PORT(port) (&(struct sockaddr_in){AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}})
#define PATH(path) (&(struct sockaddr_un){AF_UNIX, path})

static int listener_at(int port) {
    int listener = tcp();
    assert(!bind(listener, PORT(port), 16) && !listen(listener, 9));
    return listener;
}

static int option(int socket, int level, int name) {
    int value = 0;
    return RAW(SYS_getsockopt, socket, level, name, &value, INT(4)) ?: value;
}

CASE(new_sockets) {
    CALL(socket, AF_INET, SOCK_STREAM | SOCK_NONBLOCK);
    CALL(socket, AF_INET, SOCK_STREAM | ODD);
    CALL(socket, AF_INET, SOCK_STREAM, IPPROTO_UDP);
    CALL(socket, AF_INET, 15);
    CALL(socket, 999, SOCK_STREAM);
    CALL(socket, AF_UNIX, SOCK_STREAM, 7);
    CALL(socketpair, AF_UNIX, SOCK_DGRAM, 0, buffer);
    CALL(socketpair, AF_INET, SOCK_STREAM, 0, buffer);
    CALL(socketpair, AF_UNIX, SOCK_STREAM, 0, BAD);
    CALL(lseek, tcp(), 0, SEEK_CUR);
    DIFFERS("protocols", -EPROTONOSUPPORT, socket, AF_INET, SOCK_RAW, IPPROTO_ICMP);
}

CASE(binding) {
    int own = tcp(), length = 4;
    struct sockaddr_in name = {0};
    CALL(bind, own, PORT(7000), 8);
    CALL(bind, own, PORT(7000), 999);
    CALL(bind, own, BAD, 16);
    CALL(bind, own, PATH("name"), 16);
    CALL(bind, digits(), PORT(7000), 16);
    CALL(bind, CLOSED, PORT(7000), 16);
    CALL(bind, own, PORT(7000), 16);
    CALL(bind, own, PORT(7001), 16);
    CALL(bind, tcp(), PORT(7000), 16);
    CALL(bind, udp(), PORT(7000), 16);
    CALL(bind, socket(AF_INET6, SOCK_DGRAM, 0), PORT(7002), 16);
    DIFFERS("low-ports", 0, bind, tcp(), PORT(80), 16);
    CALL(getsockname, own, &name, &length);
    CALL(getsockname, own, buffer, INT(-1));
    CALL(getsockname, own, buffer, BAD);
    CALL(getsockname, own, NULL, INT(16));
    SHOW(length);
    SHOW(name.sin_port);
    SHOW(name.sin_addr.s_addr);
    CALL(getpeername, own, buffer, INT(16));
    CALL(listen, own, -1);
    CALL(listen, own, 0);
    CALL(listen, udp(), 1);
    CALL(listen, CLOSED);
}

CASE(connecting) {
    int listener = listener_at(7010), client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    CALL(connect, tcp(), PORT(7011), 16);
    CALL(connect, tcp(), PORT(7010), 8);
    CALL(connect, tcp(), BAD, 16);
    CALL(connect, listener, PORT(7010), 16);
    CALL(connect, client, PORT(7011), 16);
    SHOW(events(client, POLLOUT));
    SHOW(option(client, SOL_SOCKET, SO_ERROR));
    SHOW(option(client, SOL_SOCKET, SO_ERROR));

    client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    CALL(connect, client, PORT(7010), 16);
    SHOW_DIFFERS("latency", 0, events(client, 0));
    SHOW(events(client, POLLOUT));
    CALL(connect, client, PORT(7010), 16);
    CALL(connect, client, PORT(7010), 16);
    CALL(getpeername, client, buffer, INT(16));
    CALL(getpeername, client, BAD, INT(16));
    CALL(accept, client);
    CALL(accept, udp());
    CALL(accept, CLOSED);
    CALL(accept4, listener, NULL, NULL, ODD);
    int server = CALL(accept4, listener, buffer, INT(16), SOCK_NONBLOCK);
    CALL(read, server, buffer, 1);

    CALL(connect, client = tcp(), PORT(7010), 16);
    CALL(connect, client, PORT(7010), 16);
    CALL(accept, listener, BAD, INT(16));
    CALL(read, client, buffer, 1);
}

CASE(accepting_without_a_free_descriptor) {
    int listener = listener_at(7015), client = tcp(), spare = dup(0);
    connect(client, PORT(7015), 16);
    events(listener, POLLIN);
    fcntl(listener, F_SETFL, O_NONBLOCK);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){spare + 1, spare + 1});
    CALL(accept, listener);
    close(spare);
    CALL(accept, listener);
}

CASE(streams) {
    int listener = listener_at(7020), client = tcp();
    CALL(sendto, client, "x", 1, MSG_NOSIGNAL);
    CALL(recvfrom, client, buffer, 1);
    CALL(shutdown, tcp(), SHUT_RD);
    connect(client, PORT(7020), 16);
    int server = CALL(accept, listener);
    CALL(recvfrom, server, buffer, 1, MSG_DONTWAIT);
    CALL(recvfrom, server, buffer, 1, MSG_OOB);
    CALL(sendto, client, "abcdef", 6, 0, PORT(1), 16);
    CALL(sendto, client, BAD, 1);
    CALL(sendto, client, NULL, 0);
    CALL(recvfrom, server, buffer, 2, MSG_PEEK);
    CALL(recvfrom, server, NULL, 1, MSG_TRUNC);
    CALL(recvfrom, server, buffer, 2, MSG_WAITALL);
    TEXT(buffer);
    CALL(shutdown, client, 9);
    CALL(shutdown, client, SHUT_WR);
    SHOW(events(server, POLLRDHUP));
    CALL(recvfrom, server, buffer, 9, MSG_WAITALL);
    CALL(recvfrom, server, buffer, 9);
    CALL(sendto, client, "x", 1, MSG_NOSIGNAL);
    DIFFERS("protocols", -EOPNOTSUPP, sendto, server, "x", 1, MSG_OOB);
}

CASE(an_accepted_connection_keeps_its_port) {
    int listener = listener_at(7025), client = tcp();
    connect(client, PORT(7025), 16);
    int server = CALL(accept, listener);
    close(listener);
    CALL(bind, tcp(), PORT(7025), 16);

    close(server);
    DIFFERS("protocols", 0, bind, tcp(), PORT(7025), 16);
}

CASE(low_water_marks) {
    int listener = listener_at(7026), client = tcp(), unsent = -1;
    connect(client, PORT(7026), 16);
    int server = CALL(accept, listener);
    CALL(setsockopt, server, SOL_SOCKET, SO_RCVLOWAT, INT(4), 4);
    CALL(setsockopt, client, IPPROTO_TCP, TCP_NODELAY, INT(1), 4);
    if (!fork()) write(client, "ab", 2), usleep(20000), write(client, "cdef", 4), _exit(0);
    CALL(read, server, buffer, 9);
    CALL(ioctl, client, SIOCOUTQNSD, &unsent);
    CALL(ioctl, listener, SIOCOUTQNSD, &unsent);
    SHOW(unsent);
}

CASE(waiting_for_everything) {
    int listener = listener_at(7028), client = tcp(), file = open("large", O_RDWR | O_CREAT, 0600);
    connect(client, PORT(7028), 16);
    int server = CALL(accept, listener);
    ftruncate(file, 9000000);
    if (!fork()) {
        write(server, "ab", 2), usleep(20000), write(server, "cd", 2);
        for (long left = 9000000; left > 0;) left -= read(server, buffer, sizeof buffer);
        _exit(0);
    }
    CALL(recvfrom, client, buffer, 4, MSG_PEEK | MSG_WAITALL);
    CALL(sendfile, client, file, NULL, 9000000);
    wait(NULL);
}

CASE(an_edge_follows_each_datagram) {
    int sender = udp(), set = epoll_create1(0);
    epoll_ctl(set, EPOLL_CTL_ADD, sender, &(struct epoll_event){EPOLLOUT | EPOLLET});
    CALL(epoll_pwait, set, buffer, 1, 0);
    CALL(epoll_pwait, set, buffer, 1, 0);
    CALL(sendto, sender, "x", 1, 0, PORT(7027), 16);
    CALL(epoll_pwait, set, buffer, 1, 5000);
}

CASE(rounded_options) {
    int names[] = {TCP_SYNCNT, TCP_LINGER2, TCP_WINDOW_CLAMP, TCP_DEFER_ACCEPT}, values[] = {-1, 0, 1, 5, 300};
    for (int name = 0; name < 4; name++)
        for (int value = 0; value < 5; value++) {
            int own = tcp();
            CALL(setsockopt, own, IPPROTO_TCP, names[name], &values[value], 4);
            SHOW(option(own, IPPROTO_TCP, names[name]));
        }
}

CASE(full_buffers) {
    open_pair(SOCK_STREAM | SOCK_NONBLOCK);
    while (write(writer, buffer, sizeof buffer) > 0) {}
    CALL(write, writer, buffer, 1);
    SHOW(events(writer, 0));
    CALL(read, reader, buffer, 1);
    SHOW_DIFFERS("send-buffers", POLLOUT, events(writer, 0));
}

CASE(datagrams) {
    int receiver = udp(), sender = udp();
    bind(receiver, PORT(7030), 16);
    CALL(sendto, sender, "x", 1);
    CALL(sendto, sender, "x", 1, 0, PORT(0), 16);
    CALL(sendto, sender, buffer, 65508, 0, PORT(7030), 16);
    CALL(sendto, sender, "abc", 3, 0, PORT(7030), 16);
    CALL(recvfrom, receiver, buffer, 1, MSG_TRUNC | MSG_PEEK);
    struct msghdr *message = MESSAGE(buffer, 2), many = {.msg_iov = (void *)buffer, .msg_iovlen = 1025};
    CALL(recvmsg, receiver, BAD);
    CALL(recvmsg, receiver, &many);
    CALL(recvmsg, receiver, message);
    SHOW(message->msg_flags);

    CALL(connect, sender, PORT(7030), 16);
    CALL(sendmsg, sender, BAD);
    CALL(sendmsg, sender, &many);
    CALL(sendmsg, sender, MESSAGE("abc", 3));
    events(receiver, POLLIN);
    CALL(read, receiver, buffer, 0);
    CALL(recvfrom, receiver, buffer, 9, MSG_DONTWAIT);
    CALL(connect, sender, &(struct sockaddr){AF_UNSPEC}, 16);
    CALL(getpeername, sender, buffer, INT(16));
}

CASE(several_messages) {
    struct mmsghdr list[] = {{*MESSAGE(buffer, 3)}, {*MESSAGE(buffer, 5)}, {*MESSAGE(BAD, 1)}};
    open_pair(SOCK_DGRAM);
    CALL(sendmmsg, writer, list, 0);
    CALL(sendmmsg, writer, BAD, 1);
    CALL(sendmmsg, writer, list, 3);
    CALL(recvmmsg, reader, list, 1, 0, MS(-1));
    CALL(recvmmsg, reader, list, 3, MSG_WAITFORONE);
    CALL(recvmmsg, reader, list, 2, MSG_DONTWAIT);
    SHOW(list[1].msg_len);
    CALL(sendmmsg, writer, list, 2);
    DIFFERS("message-batches", -ENOSYS, recvmmsg, reader, list, 2);
    open_pair(SOCK_STREAM);
    DIFFERS("message-batches", 1, sendmmsg, writer, list, 2);
}

CASE(unix_sockets) {
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0), length = 99;
    CALL(listen, listener, 1);
    CALL(read, client, buffer, 1);
    CALL(write, client, buffer, 1);
    CALL(bind, listener, PATH("missing/name"), 110);
    CALL(bind, listener, memcpy(buffer, PATH("long"), 110), 111);
    CALL(bind, listener, PATH("name"), 110);
    CALL(bind, client, PATH("name"), 110);
    CALL(connect, client, PATH("name"), 110);
    CALL(connect, client, PATH("missing"), 110);
    CALL(listen, listener, 1);
    CALL(connect, client, PATH("name"), 110);
    CALL(connect, client, PATH("name"), 110);
    CALL(getpeername, client, buffer, &length);
    SHOW(length);
    SHOW(option(client, SOL_SOCKET, SO_PEERCRED) == getpid());
    CALL(sendto, client, "x", 1, 0, PATH("name"), 110);
    CALL(sendto, client, "x", 1);

    // The descriptor is also the number of a family that containers refuse.
    int server = CALL(accept, dup2(listener, AF_VSOCK));
    close(server);
    CALL(read, client, buffer, 1);
    CALL(read, client, buffer, 1);
    SHOW(events(client, 0));
}

CASE(socket_options) {
    int own = tcp(), datagrams = udp();
    CALL(setsockopt, own, SOL_SOCKET, SO_REUSEADDR, INT(5), 4);
    CALL(setsockopt, own, SOL_SOCKET, SO_REUSEADDR, INT(0), 1);
    CALL(setsockopt, own, SOL_SOCKET, SO_REUSEADDR, BAD, 4);
    CALL(setsockopt, own, SOL_SOCKET, SO_REUSEADDR, INT(0), -1);
    CALL(setsockopt, own, SOL_SOCKET, SO_TYPE, INT(1), 4);
    CALL(setsockopt, own, SOL_SOCKET, SO_RCVBUF, INT(9000), 4);
    CALL(setsockopt, own, SOL_SOCKET, SO_RCVTIMEO, TIME(0, 1000000), 16);
    CALL(setsockopt, own, SOL_SOCKET, SO_RCVTIMEO, TIME(1), 8);
    CALL(setsockopt, own, IPPROTO_TCP, TCP_KEEPIDLE, INT(0), 4);
    CALL(setsockopt, own, IPPROTO_IPV6, IPV6_V6ONLY, INT(1), 4);
    CALL(setsockopt, datagrams, IPPROTO_TCP, TCP_NODELAY, INT(1), 4);
    CALL(setsockopt, datagrams, IPPROTO_IP, IP_TTL, INT(0), 4);
    CALL(setsockopt, datagrams, IPPROTO_IP, IP_TTL, "\7", 1);
    CALL(setsockopt, own, IPPROTO_IP, IP_TTL, INT(-1), 4);
    SHOW(option(own, SOL_SOCKET, SO_REUSEADDR));
    SHOW(option(own, SOL_SOCKET, SO_RCVBUF));
    SHOW(option(own, SOL_SOCKET, SO_PROTOCOL));
    SHOW(option(own, SOL_SOCKET, 9999));
    SHOW(option(own, IPPROTO_IP, IP_TTL));
    SHOW(option(datagrams, IPPROTO_IP, IP_TTL));
    SHOW(option(datagrams, IPPROTO_TCP, TCP_NODELAY));
    CALL(getsockopt, own, SOL_SOCKET, SO_TYPE, buffer, INT(-1));
    CALL(getsockopt, own, SOL_SOCKET, SO_TYPE, BAD, INT(4));
    CALL(getsockopt, digits(), SOL_SOCKET, SO_TYPE, buffer, INT(4));
    CALL(setsockopt, datagrams, SOL_SOCKET, SO_RCVTIMEO, TIME(0, 1000), 16);
    CALL(read, datagrams, buffer, 1);
    DIFFERS("socket-options", -ENOPROTOOPT, setsockopt, datagrams, SOL_SOCKET, SO_TIMESTAMP, INT(1), 4);
}

CASE(passed_credentials) {
    open_pair(SOCK_STREAM);
    CALL(setsockopt, reader, SOL_SOCKET, SO_PASSCRED, INT(1), 4);
    CALL(write, writer, "x", 1);

    struct { struct cmsghdr header; struct ucred sender; } control = {};
    struct msghdr *message = MESSAGE(buffer, 1);
    message->msg_control = &control, message->msg_controllen = sizeof control;
    CALL(recvmsg, reader, message);
    SHOW(control.header.cmsg_type);
    SHOW(control.sender.pid == getpid() && control.sender.uid == getuid());
}

CASE(free_bind) {
    struct sockaddr_in foreign = {AF_INET, htons(7000), {htonl(0xc0000201)}};
    int datagrams = udp();
    CALL(setsockopt, datagrams, IPPROTO_IP, IP_FREEBIND, INT(1), 4);
    CALL(bind, datagrams, &foreign, sizeof foreign);
}
