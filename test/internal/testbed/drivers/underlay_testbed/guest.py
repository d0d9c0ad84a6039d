"""One amphora: what its virtual machine and its image would be.

It has namespaces of its own for the network, mounts, processes and the host name. Its
disk is the test bed's root, with all changes in memory. The first process there starts
the stock agent, keeps the logs, and hands heartbeats to the health manager.
"""

import ctypes
import json
import os
import pathlib
import select
import signal
import socket
import subprocess
import sys

PR_SET_PDEATHSIG = 1
SYSLOG = ["/dev/log", "/run/rsyslog/octavia/log"]
# Octavia gives half of the free memory to HAProxy's cache of TLS sessions.
MEMORY = {"MemTotal": 1 << 20, "MemFree": 1 << 16, "Buffers": 0, "Cached": 0, "SwapCached": 0, "Shmem": 0, "Slab": 0}


def put(name, text, mode=0o644):
    path = pathlib.Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.write_text(text)
    path.chmod(mode)


def shell(script, *args):
    subprocess.run(["sh", "-ec", script, "sh", *args], check=True)


def make_disk(disk, files):
    shell("""
        mount -t tmpfs amphora "$1"; cd "$1"; mkdir changes work root
        mount -t overlay amphora -o lowerdir=/,upperdir=changes,workdir=work root
        mount -t proc proc root/proc; mount -t tmpfs run root/run
        for device in null zero random urandom; do mount --bind /dev/$device root/dev/$device; done
        """, disk)
    os.chroot(disk + "/root")
    os.chdir("/")
    for name, text in files.items():
        put(name, text, 0o600)
    put("/etc/octavia/octavia.conf", "")  # the agent would read the controller's
    put("/var/lib/octavia/haproxy-default-user-group.conf", "global\n    group nogroup\n")
    put("/usr/bin/systemctl", pathlib.Path(__file__).with_name("systemctl.py").read_text(), 0o755)
    put("/usr/bin/octavia-agent-lvs-masquerade", "#!/bin/sh\n# For UDP and SCTP, which need IPVS.\n", 0o755)  # Debian's name
    put("/run/meminfo", "".join("%s: %d kB\n" % each for each in MEMORY.items()))
    shell("mount --bind /run/meminfo /proc/meminfo; ip link set lo up")


def start_agent(door):
    """Gives it its socket as systemd would (sd_listen_fds), which Gunicorn understands."""
    if os.fork() == 0:
        os.dup2(door, 3)
        os.set_inheritable(3, True)
        os.environ.update(LISTEN_FDS="1", LISTEN_PID=str(os.getpid()))
        os.execvp("amphora-agent", ["amphora-agent", "--config-file", "/etc/octavia/amphora-agent.conf"])
    os.close(door)


def datagrams(family, address):
    sock = socket.socket(family, socket.SOCK_DGRAM)
    if family == socket.AF_UNIX:
        pathlib.Path(address).parent.mkdir(parents=True, exist_ok=True)
    sock.bind(address)
    if family == socket.AF_UNIX:
        os.chmod(address, 0o666)
    return sock


def init(order, outward):
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)  # and all in the namespace end with this one
    socket.sethostname(order["name"])
    make_disk(order["disk"], order["files"])
    manager = ("127.0.0.1", order["heartbeats"])
    heartbeats = datagrams(socket.AF_INET, manager)
    logs = [datagrams(socket.AF_UNIX, path) for path in SYSLOG]
    start_agent(order["door"])
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # orphans leave no zombies
    while True:
        for sock in select.select([heartbeats, *logs], [], [])[0]:
            message = sock.recv(1 << 16)
            if sock is heartbeats:
                outward.sendto(message, manager)
            else:
                os.write(1, message.rstrip(b"\0\n") + b"\n")


def main():
    order = json.load(sys.stdin)
    outward = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)  # of this machine, as it is opened before
    outward.bind(("127.0.0.1", 0))
    os.unshare(os.CLONE_NEWNET | os.CLONE_NEWNS | os.CLONE_NEWPID | os.CLONE_NEWUTS)
    if os.fork() == 0:
        init(order, outward)
    os.close(order["door"])
    os.wait()


if __name__ == "__main__":
    main()
