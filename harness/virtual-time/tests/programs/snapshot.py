"""Builds up state of every kind that Linux keeps, sleeps through the moment of a snapshot, and then prints that state."""

import fcntl
import mmap
import os
import signal
import socket
import threading
import time

os.chdir("/tmp/world")
os.umask(0o027)
for name in ["b", "gone", "a", "/tmp/snapshot-sockets"]:
    os.mkdir(name)
os.rmdir("gone")
folders = [f"/tmp/snapshot-{number}" for number in range(3)]
for name in folders:
    os.mkdir(name)
    open(f"{name}/file", "x").close()
log = os.open("log", os.O_RDWR | os.O_CREAT)
os.link("log", "link")
fcntl.lockf(log, fcntl.LOCK_EX)
deleted = os.open("deleted", os.O_RDWR | os.O_CREAT)
os.write(deleted, b"still here")
os.unlink("deleted")
shared = mmap.mmap(-1, 4096)
shared[:6] = b"shared"
listener = socket.socket(socket.AF_UNIX)
listener.bind("/tmp/snapshot-sockets/socket")
listener.listen()
signal.signal(signal.SIGUSR1, lambda *_: print("handled"))
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
os.kill(os.getpid(), signal.SIGUSR1)

if (zombie := os.fork()) == 0:
    os._exit(7)
if (child := os.fork()) == 0:
    os.setsid()
    connection = listener.accept()[0]
    os.write(log, shared[:6])
    shared[:6] = b"change"
    try:
        fcntl.lockf(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        connection.send(b"locked")
    os._exit(0)
if (founder := os.fork()) == 0:
    os.setsid()
    if os.fork() == 0:
        time.sleep(2)
        print("daemon", os.getppid(), os.getsid(0), flush=True)
    os._exit(0)
os.waitpid(founder, 0)
thread = threading.Thread(target=lambda: time.sleep(2))
thread.start()

with open("/dev/world-hosts", "w") as hosts:
    hosts.write('"Begin"')
time.sleep(3)

client = socket.socket(socket.AF_UNIX)
client.connect("/tmp/snapshot-sockets/socket")
print(client.recv(9), shared[:6], os.lseek(log, 0, os.SEEK_CUR), os.pread(deleted, 99, 0), os.getsid(child))
signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGUSR1])
thread.join()
os.mkdir("new")
print([(name, os.stat(name)) for name in os.listdir()])
print([(os.stat(name).st_ino, os.stat(name).st_mtime_ns) for name in reversed(folders)])
print(os.waitpid(zombie, 0), os.waitpid(child, 0), os.urandom(4), id(bytearray(1 << 20)))
with open("branch-0") as note:
    print(note.read())
os.system("echo $$")

# With this many races, two seeds are sure to give different runs.
os.system("for _ in 1 2 3 4 5 6 7 8; do sleep 1 & done; wait")
