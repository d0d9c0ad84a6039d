"""Octavia's amphorae as namespaces, each with the stock agent and HAProxy.

This is what Nova does for Octavia: it starts a machine (guest.py) with the files of a
config drive, and plugs ports of Neutron into it. All that follows is Octavia's own.

    AMPHORAE/<compute id>/address   where its agent answers: an address of loopback
    AMPHORAE/<compute id>/pid       a process in its network namespace; the amphora ends with it
    AMPHORAE/no-failover            while this file exists, the health manager gets no new machine

The interface: octavia/compute/compute_base.py, ComputeBase.
"""

import json
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import threading
import uuid

from octavia.common import clients
from octavia.common import constants
from octavia.common import data_models
from octavia.common import exceptions
from oslo_config import cfg

from underlay_testbed import octavia

AMPHORAE = pathlib.Path("/srv/underlay/amphorae")
LOGS = pathlib.Path("/srv/underlay/log")
SWITCH = pathlib.Path("/srv/underlay/run/ovs-vswitchd.pid")
HOST = "compute-1"  # the one that OVN knows


def at_switch(script, *args):
    """Runs lines of the shell where the links of Open vSwitch are."""
    network = "--net=/proc/%s/ns/net" % SWITCH.read_text().split()[0]
    return subprocess.run(["nsenter", network, "sh", "-ec", script, "sh", *args], check=True, stdout=subprocess.PIPE, text=True).stdout


def tap(port_id):
    return "tap" + port_id[:11]


def unplug(link):
    at_switch('ovs-vsctl --if-exists del-port "$1"; ip link del "$1" 2>/dev/null || true', link)


class Namespaces(octavia.Ports):

    def build(self, name="amphora", config_drive_files=None, **_):
        if "health-manager" in sys.argv[0] and (AMPHORAE / "no-failover").exists():
            raise exceptions.ComputeBuildException(fault="No valid host was found.")
        compute_id = str(uuid.uuid4())
        folder = AMPHORAE / compute_id
        (folder / "disk").mkdir(parents=True)
        # There is no management network. A socket stays in the namespace where it was
        # opened, so the agent gets one of this machine's loopback to listen on.
        address = "127.%d.%d.%d" % tuple(random.randrange(1, 255) for _ in range(3))
        with socket.create_server((address, cfg.CONF.haproxy_amphora.bind_port)) as door, open(LOGS / (name + ".log"), "a") as log:
            guest = subprocess.Popen([sys.executable, "-m", "underlay_testbed.guest"], pass_fds=[door.fileno()],
                                     stdin=subprocess.PIPE, stdout=log, stderr=log, text=True)
            order = {"name": name, "disk": str(folder / "disk"), "door": door.fileno(), "files": config_drive_files,
                     "heartbeats": cfg.CONF.health_manager.bind_port}
        threading.Thread(target=guest.communicate, args=[json.dumps(order)], daemon=True).start()  # and reaps it
        (folder / "address").write_text(address)
        (folder / "pid").write_text(str(guest.pid))
        return compute_id

    def get_amphora(self, compute_id, management_network_id=None):
        address = (AMPHORAE / compute_id / "address").read_text()
        return data_models.Amphora(compute_id=compute_id, status=constants.ACTIVE, lb_network_ip=address), None

    def delete(self, compute_id):
        folder = AMPHORAE / str(compute_id)
        if not folder.exists():
            return
        for link in at_switch('ovs-vsctl --bare --columns=name find interface external_ids:vm-uuid="$1"', compute_id).split():
            unplug(link)
        pid = int((folder / "pid").read_text())
        try:
            if b"underlay_testbed.guest" in pathlib.Path("/proc/%d/cmdline" % pid).read_bytes():
                os.kill(pid, signal.SIGKILL)
        except (FileNotFoundError, ProcessLookupError):
            pass  # it has ended
        shutil.rmtree(folder)

    def attach_network_or_port(self, compute_id, network_id=None, ip_address=None, port_id=None):
        attached = super().attach_network_or_port(compute_id, network_id, ip_address, port_id)
        neutron = clients.NeutronAuth.get_neutron_client().network
        port = neutron.update_port(attached.port_id, binding_host_id=HOST, device_owner="compute:nova")
        at_switch("""
            ip link add "$1" mtu "$2" type veth peer name "n$1" netns "$3" address "$4" mtu "$2"
            ip link set "$1" up
            ovs-vsctl add-port br-int "$1" -- set interface "$1" external_ids:iface-id="$5" external_ids:vm-uuid="$6"
            """, tap(port.id), str(neutron.get_network(port.network_id).mtu), (AMPHORAE / compute_id / "pid").read_text(),
                  port.mac_address, port.id, compute_id)
        return attached

    def detach_port(self, compute_id, port_id):
        unplug(tap(port_id))
        super().detach_port(compute_id, port_id)
