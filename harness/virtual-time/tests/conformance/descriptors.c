// Descriptors, pipes, counters, and the calls that move data between them.

CASE(duplicates) {
    open_pipe(O_NONBLOCK);
    int copy = CALL(dup, writer);
    CALL(dup, CLOSED);
    CALL(dup, -1);
    CALL(dup3, writer, 20, O_CLOEXEC);
    CALL(dup3, writer, writer);
    CALL(dup3, CLOSED, 20);
    CALL(dup3, writer, -1);
    CALL(dup3, digits(), 20, ODD);
    CALL(fcntl, 20, F_GETFD);
    CALL(fcntl, 20, F_GETFL);
    CALL(fcntl, 20, F_DUPFD, 30);
    CALL(fcntl, 20, F_DUPFD_CLOEXEC, 30);
    CALL(fcntl, 20, F_DUPFD, -1);
    CALL(fcntl, 20, 9999);
    CALL(fcntl, CLOSED, F_GETFL);
    CALL(close, writer);
    CALL(close, writer);
    CALL(close, copy);
    CALL(close, -1);
    CALL(close_range, 30, 20);
    CALL(close_range, 20, 40, ODD);
    CALL(close_range, 20, 40, CLOSE_RANGE_CLOEXEC);
    CALL(fcntl, 30, F_GETFD);
    CALL(read, reader, buffer, 1);
    CALL(close_range, 20, ~0U);
    CALL(read, reader, buffer, 1);
}

CASE(status_flags) {
    open_pipe(0);
    CALL(fcntl, reader, F_GETFL);
    CALL(fcntl, writer, F_SETFL, O_NONBLOCK | O_APPEND | O_RDWR);
    CALL(fcntl, writer, F_GETFL);
    CALL(fcntl, writer, F_SETFL, 0);
    CALL(fcntl, writer, F_GETFL);
    CALL(fcntl, udp(), F_GETFL);
    CALL(fcntl, udp(), F_GETPIPE_SZ);
    CALL(fcntl, writer, F_SETPIPE_SZ, 70000);
    CALL(fcntl, reader, F_GETPIPE_SZ);
    DIFFERS("pipe-size", 4096, fcntl, writer, F_SETPIPE_SZ, 1);
    DIFFERS("async-signals", -EINVAL, fcntl, reader, F_SETSIG, SIGUSR1);
    CALL(ioctl, reader, FIONBIO, INT(1));
    CALL(ioctl, reader, FIONBIO, BAD);
    CALL(ioctl, reader, FIOCLEX);
    CALL(ioctl, reader, TCGETS, buffer);
    CALL(ioctl, reader, TIOCGWINSZ, buffer);
    CALL(ioctl, CLOSED, FIONREAD, buffer);
    CALL(ioctl, eventfd(0, 0), FIONREAD, buffer);
    CALL(fcntl, reader, F_GETFL);
    CALL(fcntl, reader, F_GETFD);
}

CASE(pipes) {
    int count;
    CALL(pipe2, BAD);
    CALL(pipe2, buffer, ODD);
    open_pipe(O_NONBLOCK);
    CALL(read, reader, buffer, 1);
    CALL(read, reader, buffer, 0);
    CALL(read, writer, buffer, 1);
    CALL(read, CLOSED, buffer, 1);
    CALL(write, writer, "abcdef", 6);
    CALL(write, writer, NULL, 0);
    CALL(write, reader, "x", 1);
    CALL(write, writer, BAD, 1);
    CALL(ioctl, reader, FIONREAD, &count);
    SHOW(count);
    struct iovec parts[] = {{buffer + 2, 2}, {NULL, 0}, {buffer, 2}};
    CALL(readv, reader, parts, 3);
    CALL(readv, reader, parts, 0);
    CALL(readv, reader, parts, 1025);
    CALL(readv, reader, BAD, 1);
    CALL(readv, reader, VECTOR(buffer, -1), 1);
    TEXT(buffer);
    CALL(writev, writer, parts, 3);
    CALL(writev, writer, parts, -1);
    CALL(writev, writer, VECTOR(buffer, -1), 1);
    CALL(lseek, reader, 0, SEEK_CUR);
    CALL(pread64, reader, buffer, 1);
    CALL(pwrite64, writer, buffer, 1);
    CALL(fsync, writer);
    CALL(pwritev2, writer, VECTOR("gh", 2), 1, -1);
    CALL(preadv2, reader, VECTOR(buffer, 99), 1, -1, 0, RWF_HIPRI);
    TEXT(buffer);

    CALL(write, writer, "x", 1);
    CALL(read, reader, BAD, 1);
    DIFFERS("bad-buffers", -EAGAIN, read, reader, buffer, 1);
    handle(SIGPIPE, 0);
    close(reader);
    CALL(write, writer, "x", 1);
    SHOW(handled);
    SHOW(events(writer, 0));
    DIFFERS("packet-pipes", -EINVAL, pipe2, buffer, O_DIRECT);
}

CASE(counters) {
    long value;
    int counter = CALL(eventfd2, 2, EFD_NONBLOCK | EFD_SEMAPHORE);
    CALL(eventfd2, 0, ODD);
    CALL(read, counter, &value, 7);
    CALL(read, counter, buffer, 9);
    CALL(read, counter, &value, 8);
    CALL(read, counter, &value, 8);
    SHOW(value);
    CALL(write, counter, LONG(-1), 8);
    CALL(write, counter, LONG(1), 7);
    CALL(write, counter, LONG(-2), 8);
    CALL(write, counter, LONG(1), 8);
    SHOW(events(counter, 0));
}

CASE(random_bytes) {
    CALL(getrandom, buffer, 300);
    CALL(getrandom, NULL, 0);
    CALL(getrandom, buffer, 1, GRND_NONBLOCK);
    CALL(getrandom, BAD, 1);
    CALL(getrandom, buffer, 1, ODD);
    CALL(getrandom, buffer, 1, GRND_RANDOM | GRND_INSECURE);
    CALL(read, open("/dev/urandom", O_RDONLY), buffer, 300);
}

CASE(splicing) {
    int file = digits(), second[2];
    long offset = 7;
    open_pipe(O_NONBLOCK);
    pipe(second);
    CALL(sendfile, writer, file, NULL, 4);
    CALL(sendfile, writer, file, &offset, 99);
    CALL(sendfile, writer, file, &offset, 99);
    CALL(sendfile, writer, file, BAD, 1);
    CALL(sendfile, writer, file, LONG(-1), 1);
    CALL(sendfile, reader, file, NULL, 1);
    CALL(sendfile, writer, CLOSED, NULL, 1);
    SHOW(offset);
    SHOW(lseek(file, 0, SEEK_CUR));
    CALL(tee, reader, second[1], 2);
    CALL(tee, reader, file, 1);
    CALL(tee, reader, writer, 1);
    CALL(tee, reader, second[1], 1, ODD);
    CALL(splice, reader, NULL, file, LONG(20), 3);
    CALL(splice, reader, LONG(0), file, NULL, 1);
    CALL(splice, reader, NULL, writer, NULL, 1);
    CALL(splice, reader, NULL, file, NULL, 1, ODD);
    CALL(splice, reader, NULL, file, NULL, 0);
    CALL(splice, file, NULL, file, NULL, 1);
    CALL(splice, reader, NULL, second[1], NULL, 99);
    CALL(splice, reader, NULL, file, NULL, 1, SPLICE_F_NONBLOCK);
    CALL(read, second[0], buffer, 99);
    TEXT(buffer);
    CALL(copy_file_range, file, LONG(0), creat("copy", 0600), NULL, 99);
    CALL(copy_file_range, file, NULL, writer, NULL, 1);
    CALL(copy_file_range, CLOSED, NULL, file, NULL, 1);
    DIFFERS("unknown", -ENOSYS, vmsplice, writer, VECTOR("x", 1), 1);
}

CASE(asynchronous_io) {
    aio_context_t context = 0;
    struct io_event done[2];
    struct iocb request = {.aio_data = 42, .aio_fildes = digits(), .aio_buf = (long)buffer, .aio_nbytes = 99, .aio_offset = 6};
    struct iocb *list[] = {&request, (void *)BAD};
    CALL(io_setup, 0, &context);
    CALL(io_setup, 1, BAD);
    CALL(io_setup, 4, &context);
    CALL(io_setup, 4, &context);
    CALL(io_submit, context, 0);
    CALL(io_submit, context, -1, list);
    CALL(io_submit, 1, 1, list);
    CALL(io_submit, context, 1, BAD);
    CALL(io_submit, context, 2, list);
    CALL(io_getevents, context, 2, 1, done);
    CALL(io_getevents, 1, 1, 1, done);
    CALL(io_getevents, context, 1, 2, done);
    CALL(io_getevents, context, 1, 1, done, MS(1));
    SHOW(done[0].data);
    SHOW(done[0].res);
    CALL(io_cancel, context, &request, done);
    CALL(io_cancel, context, BAD, done);

    request.aio_offset = -1;
    CALL(io_submit, context, 1, list);
    request = (struct iocb){.aio_lio_opcode = IOCB_CMD_PWRITE, .aio_fildes = open("file", O_RDONLY)};
    CALL(io_submit, context, 1, list);
    request = (struct iocb){.aio_lio_opcode = IOCB_CMD_POLL, .aio_fildes = udp(), .aio_buf = POLLOUT};
    DIFFERS("aio", -EINVAL, io_submit, context, 1, list);
    DIFFERS("unsupported", -ENOSYS, io_pgetevents, context, 0, 1, done);
    CALL(io_destroy, context);
    CALL(io_destroy, context);
    DIFFERS("unsupported", -ENOSYS, io_uring_setup, 0, NULL);
}
