"""Nova's fake hypervisor, with servers that have volumes or a network.

Nova's own fake driver notes what there is and does nothing. LoopDevices has volumes
that are devices of this machine: a volume's file or RBD image also becomes a loop device. A server finds its own in a folder
of its own, as a guest of KVM would find virtio disks:

    DEVICES/<server>/by-id/virtio-<first 20 of the volume's id>   a link to /dev/loopN
    DEVICES/<server>/sys/block/loopN/serial                       these 20

With Namespaces a server is a network namespace, plugged into Open vSwitch with its port of
Neutron, and has the port's addresses:

    NAMESPACES/<server>     the id of a process in that namespace

The interface: nova/virt/driver.py, ComputeDriver.
"""

import fcntl
import os
import shutil

from nova.virt import fake
from oslo_concurrency import processutils

from underlay_testbed import rbd

DEVICES = "/srv/underlay/devices"
NAMESPACES = "/srv/underlay/namespaces"
HOST = os.environ.get("UNDERLAY_HOST")  # the folder of a host with Neutron's agents; none with OVN
SWITCH = HOST + "/pid" if HOST else "/srv/underlay/run/ovs-vswitchd.pid"
SERIAL_LENGTH = 20  # that of virtio-blk
LOOP_MAJOR, CONTROL, FUSE = 7, (10, 237), (10, 229)
LOOP_CTL_GET_FREE = 0x4C82
TRIES = 10


def node(path, kind, number):
    """Makes a device node, which a folder that is seen as / has none of."""
    if not os.path.exists(path):
        os.mknod(path, kind | 0o600, os.makedev(*number))


def loop(file):
    """Gives the path of a new loop device of a file."""
    node("/dev/loop-control", 0o020000, CONTROL)
    for last in reversed(range(TRIES)):
        with open("/dev/loop-control") as control:
            number = fcntl.ioctl(control, LOOP_CTL_GET_FREE)
        path = "/dev/loop%d" % number
        node(path, 0o060000, (LOOP_MAJOR, number))
        try:
            processutils.execute("losetup", path, file)
            return path
        except processutils.ProcessExecutionError:
            if not last:  # all those before: another process was faster
                raise


class Image:
    """The loop device of an RBD image. It ends with this process at the latest, and so does its mount."""

    def __init__(self, name, file):
        node("/dev/fuse", 0o020000, FUSE)
        rbd.export(name, file)
        self.file, self.device = file, loop(file)
        self.held = os.open(self.device, os.O_RDONLY)
        processutils.execute("losetup", "-d", self.device)  # takes effect at the last close

    def grow(self, size):
        os.truncate(self.file, size)

    def close(self):
        os.fsync(self.held)
        os.close(self.held)
        rbd.close(self.file)


class LoopDevices(fake.FakeDriver):

    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)
        self._images = {}  # by link

    @staticmethod
    def _folder(instance):
        return os.path.join(DEVICES, instance.uuid)

    def _link(self, connection_info, instance):
        volume = connection_info.get("serial") or connection_info["data"]["volume_id"]
        return os.path.join(self._folder(instance), "by-id", "virtio-" + volume[:SERIAL_LENGTH])

    def _release(self, instance, link):
        if not os.path.islink(link):
            return
        device = os.readlink(link)
        os.unlink(link)
        shutil.rmtree(os.path.join(self._folder(instance), "sys", "block", os.path.basename(device)), ignore_errors=True)
        if link in self._images:
            self._images.pop(link).close()
        else:
            processutils.execute("losetup", "-d", device)

    def _connect(self, connection_info, instance, link):
        """Gives the path of a new loop device of a volume."""
        if connection_info["driver_volume_type"] != "rbd":
            return loop(connection_info["data"]["device_path"])
        file = os.path.join(self._folder(instance), os.path.basename(link))
        self._images[link] = Image(connection_info["data"]["name"], file)
        return self._images[link].device

    def attach_volume(self, context, connection_info, instance, mountpoint, *args, **kwargs):
        super().attach_volume(context, connection_info, instance, mountpoint, *args, **kwargs)
        link = self._link(connection_info, instance)
        os.makedirs(os.path.dirname(link), exist_ok=True)
        device = self._connect(connection_info, instance, link)
        block = os.path.join(self._folder(instance), "sys", "block", os.path.basename(device))
        os.makedirs(block)
        with open(os.path.join(block, "serial"), "w") as serial:
            serial.write(os.path.basename(link).removeprefix("virtio-"))
        os.symlink(device, link)

    def detach_volume(self, context, connection_info, instance, mountpoint, *args, **kwargs):
        super().detach_volume(context, connection_info, instance, mountpoint, *args, **kwargs)
        self._release(instance, self._link(connection_info, instance))

    def extend_volume(self, context, connection_info, instance, requested_size):
        link = self._link(connection_info, instance)
        if link in self._images:
            self._images[link].grow(requested_size)
        processutils.execute("losetup", "-c", os.readlink(link))

    def destroy(self, context, instance, *args, **kwargs):
        super().destroy(context, instance, *args, **kwargs)
        links = os.path.join(self._folder(instance), "by-id")
        for name in os.listdir(links) if os.path.isdir(links) else []:
            self._release(instance, os.path.join(links, name))
        shutil.rmtree(self._folder(instance), ignore_errors=True)


def enter(pid, script, *args):
    """Runs lines of the shell in the network namespace of a process."""
    return processutils.execute("nsenter", "--net=/proc/%s/ns/net" % pid, "sh", "-ec", script, "sh", *args)


def switch():
    """The process whose network namespace has the links of Open vSwitch."""
    with open(SWITCH) as note:
        return note.read().split()[0]


class Namespaces(fake.FakeDriver):

    @staticmethod
    def _tap(port):
        return "tap" + port[:11]  # as Neutron's agents name it: 15 characters at most

    def spawn(self, context, instance, image_meta, injected_files, admin_password, allocations, network_info=None,
              *args, **kwargs):
        super().spawn(context, instance, image_meta, injected_files, admin_password, allocations, network_info,
                      *args, **kwargs)
        pid, _ = processutils.execute("unshare", "--net", "sh", "-ec", """
            ip link set lo up
            sleep infinity </dev/null >/dev/null 2>&1 &
            echo $!""")
        pid = pid.strip()
        with open(os.path.join(NAMESPACES, instance.uuid), "w") as note:
            note.write(pid)
        for number, vif in enumerate(network_info or []):
            self._plug(pid, "eth%d" % number, vif)

    def _plug(self, pid, name, vif):
        link, mtu = self._tap(vif["id"]), str(vif["network"].get_meta("mtu") or 1500)
        # Neutron's agent overlooks a port that comes without it.
        attached = 'external_ids:attached-mac="%s"' % vif["address"] if HOST else ""
        enter(switch(), """
            ip link add "$1" mtu "$2" type veth peer name "$3" netns "$4" address "$5" mtu "$2"
            ip link set "$1" up
            ovs-vsctl --if-exists del-port "$1" -- add-port br-int "$1" -- set interface "$1" external_ids:iface-id="$6" $7
            """, link, mtu, name, pid, vif["address"], vif["id"], attached)
        lines = ["ip link set %s up" % name]
        if HOST:  # its switch computes no checksums
            lines.append("ethtool --offload %s tx off" % name)
        for subnet in vif["network"]["subnets"]:
            for address in subnet["ips"]:
                lines.append("ip addr add %s/%s dev %s%s" % (
                    address["address"], subnet["cidr"].split("/")[1], name, " nodad" if address["version"] == 6 else ""))
            if subnet["gateway"] and subnet["gateway"]["address"]:
                lines.append("ip route replace default via %s" % subnet["gateway"]["address"])
        enter(pid, "\n".join(lines))

    def destroy(self, context, instance, network_info, *args, **kwargs):
        super().destroy(context, instance, network_info, *args, **kwargs)
        for vif in network_info or []:
            enter(switch(), """ovs-vsctl --if-exists del-port "$1"; ip link del "$1" 2>/dev/null || true""", self._tap(vif["id"]))
        note = os.path.join(NAMESPACES, instance.uuid)
        if os.path.exists(note):
            with open(note) as pid:
                processutils.execute("kill", pid.read(), check_exit_code=False)
            os.unlink(note)


class NamespacesWithLoopDevices(Namespaces, LoopDevices):
    """Servers that have both."""
