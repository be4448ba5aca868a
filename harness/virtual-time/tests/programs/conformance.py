"""Prints what Linux does in many small cases. The output must be the same natively and in a world."""

import array
import ctypes
import errno
import fcntl
import mmap
import os
import select
import signal
import socket
import stat
import struct
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from socket import AF_INET, AF_INET6, AF_UNIX, SOCK_DGRAM, SOCK_SEQPACKET, SOL_SOCKET

Seen = Iterator[object]
LOOPBACK = ("127.0.0.1", 0)
libc = ctypes.CDLL(None, use_errno=True)


def attempt(call: Callable[..., object], *arguments: object) -> object:
    """Returns a call's result, or the name of its error."""
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno or 0]


def events(descriptor: int | socket.socket, milliseconds: int = 0, wanted: int = select.POLLIN | select.POLLOUT) -> int:
    poll = select.poll()
    poll.register(descriptor, wanted)
    return sum(found for _, found in poll.poll(milliseconds))


def connection() -> tuple[socket.socket, socket.socket]:
    with socket.create_server(LOOPBACK) as listener:
        client = socket.create_connection(listener.getsockname())
        return client, listener.accept()[0]


def socket_options() -> Seen:
    own = socket.socket()
    for level, name, value in [
        (SOL_SOCKET, socket.SO_REUSEADDR, 5),
        (SOL_SOCKET, socket.SO_RCVBUF, 10_000),
        (SOL_SOCKET, socket.SO_SNDBUF, 1),
        (socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 4),
        (socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 0),
        (SOL_SOCKET, 9999, 1),
    ]:
        yield attempt(own.setsockopt, level, name, value), attempt(own.getsockopt, level, name)
    own.bind(LOOPBACK)
    own.listen()
    with socket.create_connection(own.getsockname()):
        yield own.accept()[0].getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT)


def linger_resets() -> Seen:
    client, server = connection()
    server.setsockopt(SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    server.close()
    yield attempt(client.recv, 1), attempt(client.recv, 1), attempt(client.send, b"x")


def udp() -> Seen:
    one, other = socket.socket(AF_INET, SOCK_DGRAM), socket.socket(AF_INET, SOCK_DGRAM)
    one.bind(LOOPBACK)
    one.setsockopt(socket.IPPROTO_IP, 8, 1)  # IP_PKTINFO
    yield attempt(other.send, b"x"), attempt(other.sendto, bytes(65_508), one.getsockname())
    for message in (b"", b"truncated", b"third"):
        other.sendto(message, one.getsockname())
    yield one.recv(9), one.recv(2, socket.MSG_PEEK), one.recvmsg(5, 64)[:3]
    yield one.recvfrom(9)[1][1] == other.getsockname()[1]
    other.connect(one.getsockname())
    one.close()
    other.send(b"x")
    yield attempt(other.recv, 1)


def dual_stack() -> Seen:
    listener = socket.create_server(("::ffff:127.0.0.1", 0), family=AF_INET6, dualstack_ipv6=True)
    address = ("127.0.0.1", listener.getsockname()[1])
    with socket.create_connection(address):
        yield listener.accept()[1][0], attempt(socket.socket().bind, address)


def unix_messages() -> Seen:
    for style in (SOCK_DGRAM, SOCK_SEQPACKET):
        one, other = socket.socketpair(AF_UNIX, style)
        for message in (b"first", b"", b"third"):
            one.send(message)
        yield other.recvmsg(3)[:3], other.recv(9), other.recv(9)
        other.close()
        yield attempt(one.send, b"x")
    named = socket.socket(AF_UNIX, SOCK_DGRAM)
    named.bind("log")
    socket.socket(AF_UNIX, SOCK_DGRAM).sendto(b"line", os.path.abspath("log"))
    yield named.recvfrom(9), oct(os.stat("log").st_mode)
    yield [attempt(socket.socket(AF_UNIX).connect, path) for path in ("log", "missing")]


def passed_descriptors() -> Seen:
    one, other = socket.socketpair()
    reader, writer = os.pipe()
    with open("passed", "w+b", buffering=0) as file:
        one.send(b"a")
        socket.send_fds(one, [b"b"], [writer, file.fileno()])
        one.send(b"c")
        os.close(writer)
        yield events(reader)
        data, (pipe, copy), _, _ = socket.recv_fds(other, 9, 2)
        os.write(copy, b"shared offset")
        os.close(pipe)
        yield data, file.tell(), events(reader), other.recv(9)
    one.sendmsg([b"d"], [(SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [reader]))])
    yield other.recvmsg(9)


def pipes() -> Seen:
    os.mkfifo("fifo")
    yield attempt(os.open, "fifo", os.O_WRONLY | os.O_NONBLOCK)
    reader = os.open("fifo", os.O_RDONLY | os.O_NONBLOCK)
    yield events(reader), os.read(reader, 1), stat.S_ISFIFO(os.fstat(reader).st_mode)
    writer = os.open("fifo", os.O_WRONLY | os.O_NONBLOCK)
    fcntl.fcntl(writer, 1031, 1 << 16)  # F_SETPIPE_SZ
    yield os.write(writer, bytes(70_000)), attempt(os.write, writer, b"x"), events(writer)
    os.close(writer)
    yield events(reader), len(os.read(os.open(f"/dev/fd/{reader}", os.O_RDONLY | os.O_NONBLOCK), 70_000))


def long_write() -> Seen:
    one, other = socket.socketpair()
    data = bytes(range(256)) * 4096
    writer = threading.Thread(target=os.writev, args=[one.fileno(), [data[:7], data[7:]]])
    writer.start()
    yield other.recv(len(data), socket.MSG_WAITALL) == data
    writer.join()


def sendfile_and_splice() -> Seen:
    client, server = connection()
    reader, writer = os.pipe()
    with open("sent", "w+b", buffering=0) as file:
        os.pwrite(file.fileno(), b"0123456789", 0)
        yield os.sendfile(client.fileno(), file.fileno(), None, 4), file.tell()
        yield os.splice(server.fileno(), writer, 3), os.splice(reader, file.fileno(), 9, offset_dst=7)
        yield file.read(), server.recv(9)


def signal_masks() -> Seen:
    handled: list[int] = []
    signal.signal(signal.SIGUSR1, lambda number, _: handled.append(number))
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    signal.raise_signal(signal.SIGUSR1)
    result = libc.ppoll(None, 0, struct.pack("ll", 5, 0), bytes(128))
    yield result, errno.errorcode[ctypes.get_errno()]
    yield signal.SIGUSR1 in signal.pthread_sigmask(signal.SIG_BLOCK, []), handled


def file_times() -> Seen:
    with open("dated", "w"):
        os.utime("dated", ns=(3, 4_000_000_000 * 10**9 + 5))
    yield os.stat("dated").st_atime_ns, os.stat("dated").st_mtime_ns


def inotify() -> Seen:
    os.mkdir("watched")
    watcher = libc.inotify_init1(os.O_NONBLOCK)
    yield libc.inotify_add_watch(watcher, b"watched", 0x3C0), attempt(os.read, watcher, 256)
    os.mkdir("watched/a")
    os.rename("watched/a", "watched/b")
    found = list(struct.iter_unpack("iIII16s", os.read(watcher, 256)))
    yield [(hex(event[1]), event[4][:1]) for event in found], found[1][2] == found[2][2] != 0


def native_aio() -> Seen:
    context, data, done = ctypes.c_ulong(), ctypes.create_string_buffer(b"entry"), ctypes.create_string_buffer(32)
    counter, file = os.eventfd(0), os.open("aio", os.O_RDWR | os.O_CREAT)
    fields = (42, 0, 0, 1, 0, file, ctypes.addressof(data), 5, 2, 0, 1, counter)
    request = ctypes.create_string_buffer(struct.pack("QIIHhIQQqQII", *fields))
    setup, submit, get_events = (0, 2, 4) if os.uname().machine == "aarch64" else (206, 209, 208)
    yield libc.syscall(setup, 4, ctypes.byref(context))
    yield libc.syscall(submit, context, ctypes.c_long(1), ctypes.byref(ctypes.pointer(request))), os.eventfd_read(counter)
    yield libc.syscall(get_events, context, ctypes.c_long(1), ctypes.c_long(1), done, None), struct.unpack("QQqq", done)[::2]
    yield os.pread(file, 9, 0)


def shared_semaphore() -> Seen:
    file = os.memfd_create("shared")
    os.ftruncate(file, 4096)
    here, there = (ctypes.byref(ctypes.c_char.from_buffer(mmap.mmap(file, 4096))) for _ in range(2))
    libc.sem_init(here, 1, 0)
    threading.Timer(0.01, libc.sem_post, [there]).start()
    yield libc.sem_wait(here)


def devices() -> Seen:
    yield socket.if_nameindex()[0], socket.if_nametoindex("lo"), socket.if_indextoname(1)


def exec_from_a_second_thread() -> Seen:
    child = os.fork()
    if child == 0:
        threading.Thread(target=time.sleep, args=[9]).start()
        threading.Thread(target=os.execv, args=["/bin/sh", ["sh", "-c", "exit 7"]]).start()
        time.sleep(9)
    yield os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def signal_for_input() -> Seen:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
    reader, writer = socket.socketpair()
    fcntl.fcntl(reader, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(reader, fcntl.F_SETFL, os.O_ASYNC)
    yield signal.sigtimedwait([signal.SIGIO], 0)
    writer.send(b"x")
    yield signal.sigwait([signal.SIGIO]), fcntl.fcntl(reader, fcntl.F_GETFL) & os.O_ASYNC
    reader.close()


def reserved_space() -> Seen:
    with open("reserved", "wb+") as file:
        for length in (4 << 20, 2 << 20):
            os.posix_fallocate(file.fileno(), 10, length)
            yield os.fstat(file.fileno()).st_size, file.read(3)


def datagram_headers() -> Seen:
    with socket.socket(AF_INET6, SOCK_DGRAM) as udp:
        udp.bind(("::1", 0))
        udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVHOPLIMIT, 1)
        udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVTCLASS, 1)
        for room in (99, 42, 30, 0):
            udp.sendmsg([b"x"], [(socket.IPPROTO_IPV6, socket.IPV6_HOPLIMIT, struct.pack("i", 7))], 0, udp.getsockname())
            yield udp.recvmsg(9, room)[1:3]


def names_that_are_not_text() -> Seen:
    with open(b"\xff", "w"):
        yield b"\xff" in os.listdir(b".")


def modification_times() -> Seen:
    with open("modified", "wb", buffering=0) as file:
        created = os.stat("modified").st_mtime
        time.sleep(0.05)
        file.write(b"x")
        written = os.stat("modified").st_mtime
        time.sleep(0.05)
        os.utime("modified")
        yield created < written < os.stat("modified").st_mtime, abs(time.time() - written) < 60


def full_counter() -> Seen:
    counter = os.eventfd(0, os.EFD_NONBLOCK)
    os.eventfd_write(counter, 2**64 - 2)
    yield [len(ready) for ready in select.select([counter], [counter], [], 0)]
    os.close(counter)


CASES = [
    modification_times,
    full_counter,
    datagram_headers,
    names_that_are_not_text,
    signal_for_input,
    reserved_space,
    exec_from_a_second_thread,
    socket_options,
    linger_resets,
    udp,
    dual_stack,
    unix_messages,
    passed_descriptors,
    pipes,
    long_write,
    sendfile_and_splice,
    signal_masks,
    file_times,
    inotify,
    native_aio,
    shared_semaphore,
    devices,
]

with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    for case in CASES:
        for seen in case():
            sys.stdout.write(f"{case.__name__}: {seen}\n")
