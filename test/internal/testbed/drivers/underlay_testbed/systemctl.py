#!/usr/bin/python3 -IS
"""Stands in for systemctl in an amphora: starts, reloads and stops HAProxy by its unit.

The unit of the network namespace is not run, on purpose: it sets values of the kernel
that are the whole machine's, and the agent has made the namespace by then.
"""

import os
import pathlib
import shlex
import socket
import string
import subprocess
import sys

verb, name = sys.argv[1], sys.argv[2].removesuffix(".service")
if verb in ("enable", "disable"):
    sys.exit()
if not name.startswith("haproxy-"):
    sys.exit("%s cannot run here" % name)

unit = [line.split("=", 1) for line in pathlib.Path("/usr/lib/systemd/system", name + ".service").read_text().splitlines() if "=" in line]
variables = dict(word.split("=", 1) for key, value in unit if key == "Environment" for word in shlex.split(value))
pidfile = pathlib.Path(variables["PIDFILE"])
variables["MAINPID"] = pidfile.read_text().strip() if pidfile.exists() else ""
runs = variables["MAINPID"] and os.path.exists("/proc/" + variables["MAINPID"])


def commands(kind):
    return [shlex.split(string.Template(value).substitute(variables)) for key, value in unit if key == kind]


def run(kind):
    for command in commands(kind):
        subprocess.run(command, check=True)


if verb == "start" and not runs:
    run("ExecStartPre")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notes, open("/proc/1/fd/1", "a") as log:
        notes.bind("/run/notify-%d" % os.getpid())
        notes.settimeout(60)
        subprocess.Popen(commands("ExecStart")[0], env=dict(os.environ, NOTIFY_SOCKET=notes.getsockname()),
                         stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        while b"READY=1" not in notes.recv(4096):
            pass
elif verb == "reload":
    if not runs:
        sys.exit("%s is not active, cannot reload." % name)
    run("ExecReload")
elif verb == "stop" and runs:
    subprocess.run(["kill", variables["MAINPID"]], check=True)
