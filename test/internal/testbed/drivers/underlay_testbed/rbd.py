"""An RBD image as a file, for a loop device: the kernel needs FUSE, and no rbd or nbd module.

qemu-storage-daemon reads and writes the image with librbd, as the QEMU of a real server does.
https://www.qemu.org/docs/master/tools/qemu-storage-daemon.html
"""

import os
import signal
import time

from oslo_concurrency import processutils

END_SECONDS = 60


def export(image, file):
    """Mounts the image "pool/name" at a new file. Writes reach Ceph before they return."""
    pool, name = image.split("/")
    open(file, "w").close()
    processutils.execute(
        "qemu-storage-daemon", "--daemonize", "--pidfile", file + ".pid",
        "--blockdev", "driver=rbd,node-name=disk,pool=%s,image=%s,cache.direct=on,discard=unmap" % (pool, name),
        "--export", "type=fuse,id=disk,node-name=disk,writable=on,allow-other=off,mountpoint=" + file)


def close(file):
    """Ends an export, and waits until the image is closed: Ceph does not delete one that is open."""
    with open(file + ".pid") as note:
        os.kill(int(note.read()), signal.SIGTERM)
    deadline = time.monotonic() + END_SECONDS
    while os.path.exists(file + ".pid"):  # the daemon removes it last
        if time.monotonic() > deadline:
            raise TimeoutError("qemu-storage-daemon still exports " + file)
        time.sleep(0.05)
    os.unlink(file)
