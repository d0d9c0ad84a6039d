# Makes a node of new namespaces and the folder $ROOT. Its functions stand in for systemd and the kubelet.
for folder in /etc /var/lib /usr/share /opt; do
  mkdir -p "$ROOT$folder"
  mount --bind "$ROOT$folder" $folder
done
mount -t tmpfs none /run
TESTDATA=$PWD/testdata
cd /etc/systemd/system

# unit FILE KEY runs the commands of a unit or a drop-in.
unit() {
  sh -ec "$(sed -n -e 's/^Environment=/export /p' -e "s/^$2=-\(.*\)/\1 || true/p" -e "s/^$2=//p" "$1")"
}

prepare_containerd() {
  unit containerd.service.d/05-pods.conf ExecStartPre
}

# boot MTU connects the node to the namespace "world", which has another node, a pod and a host outside.
boot() {
  ip netns add world
  ip link add eth0 mtu "$1" up type veth peer name eth0 mtu "$1" netns world
  ip -n world link set eth0 up
  ip link set lo up
  sysctl -qw net.ipv6.conf.default.accept_dad=0
  ip address add 10.0.0.5/24 dev eth0
  ip address add fd00::5/64 dev eth0 nodad
  for address in 10.0.0.1/24 10.244.9.2/32 203.0.113.2/32; do ip -n world address add $address dev eth0; done
  for address in fd00::1/64 fd44:0:0:9::2/128 2001:db8::2/128; do ip -n world address add $address dev eth0 nodad; done
  ip route add default via 10.0.0.1
  ip route add default via fd00::1
  ip -n world route add default via 10.0.0.5
  ip -n world route add default via fd00::5

  /lib/systemd/systemd-sysctl /etc/sysctl.d/90-pods.conf
  systemd-tmpfiles --boot --create --remove /etc/tmpfiles.d/*.conf
  for enabled in multi-user.target.wants/*; do
    [ "${enabled##*/}" = pods-check.service ] || unit "$enabled" ExecStart
  done
}

# check_node runs the unit that comes last at boot, and prints its exit code.
check_node() {
  prepare_containerd || true
  unit pods-check.service ExecStart && echo 'exit code 0' || echo "exit code $?"
}

# hide PROGRAM... makes a node whose image lacks them.
hide() {
  mkdir -p /run/path
  for folder in ${PATH//:/ }; do cp -sn "$folder"/* /run/path/ 2>/dev/null || true; done
  for program; do rm -f "/run/path/$program"; done
  PATH=/run/path
}

# start_containerd CIDRS also announces the pod CIDRs, by the CRI call UpdateRuntimeConfig.
start_containerd() {
  prepare_containerd
  containerd >/run/containerd.log 2>&1 &
  python3 -c '
import sys
message = sys.argv[1].encode()
for field in "pod_cidr", "network_config", "runtime_config":
    message = bytes([10, len(message)]) + message
sys.stdout.buffer.write(len(message).to_bytes(5, "big") + message)' "$1" >/run/request
  for _ in $(seq 200); do
    if curl -si --http2-prior-knowledge --unix-socket /run/containerd/containerd.sock -H 'content-type: application/grpc' \
      --data-binary @/run/request http://localhost/runtime.v1.RuntimeService/UpdateRuntimeConfig | grep -aq 'grpc-status: 0'; then
      return
    fi
    sleep 0.3
  done
  cat /run/containerd.log
  return 1
}

# start_pod gives the namespace "pod" the network that containerd has rendered, and prints its interface.
start_pod() {
  ip netns add pod
  jq '.plugins[0] + {name, cniVersion}' /etc/cni/*/10-containerd-net.conflist |
    CNI_COMMAND=ADD CNI_CONTAINERID=pod$RANDOM CNI_NETNS=/run/netns/pod CNI_IFNAME=eth0 CNI_PATH=/usr/lib/cni /usr/lib/cni/ptp
  ip -n pod address show dev eth0
}

# source_at ADDRESS [PORT] prints the source with which a connection of the pod arrives in the world.
source_at() {
  ip netns exec world python3 -c '
import socket, subprocess, sys
at, port = sys.argv[1], int(sys.argv[2])
server = socket.create_server((at, port), family=socket.AF_INET6 if ":" in at else socket.AF_INET)
subprocess.run(["ip", "netns", "exec", "pod", "bash", "-c", f": >/dev/tcp/{at}/{port}"], check=True, timeout=30)
print(at if port == 80 else f"{at} port {port}", "sees", server.accept()[1][0])' "$1" "${2:-80}"
}

# within SECONDS COMMAND... repeats a command until it succeeds.
within() {
  local until=$((SECONDS + $1))
  until "${@:2}"; do
    ((SECONDS < until)) || return 1
    sleep 0.2
  done
}

# has_link_routes succeeds if the node routes to the last pod CIDR of each family.
has_link_routes() {
  ip route show 10.244.255.0/24 | grep -q onlink && ip -6 route show fd44:0:0:ff::/64 | grep -q onlink
}

# start_systemd UNIT has a real systemd run the unit: a user's manager, in a control group of its own.
start_systemd() {
  mkdir -p /run/systemd/system /run/user /run/groups /etc/alternatives
  ln -sf "$ROOT/bin/awk" /etc/alternatives/awk # systemd has its own PATH
  mount -t cgroup2 none /run/groups
  group=$(mktemp -d /run/groups/underlay-XXXXXX)
  (
    echo $BASHPID >"$group/cgroup.procs"
    export HOME=/run/user XDG_RUNTIME_DIR=/run/user SYSTEMD_UNIT_PATH=/etc/systemd/system:/usr/lib/systemd/user
    exec unshare --cgroup --mount sh -ec "mount -t cgroup2 none /sys/fs/cgroup; exec /lib/systemd/systemd --user --log-target=console --unit=$1"
  ) &
  trap 'echo 1 >"$group/cgroup.kill"; within 20 find "$group" -type d -delete 2>/dev/null' EXIT
}

# start_api CIDRS... serves the Node with each of these pod CIDRs in turn, and gives the kubelet a certificate for it.
start_api() {
  openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=system:node:node-1 \
    -addext subjectAltName=IP:127.0.0.1 -keyout /run/key.pem -out /run/cert.pem 2>/dev/null
  cat /run/cert.pem /run/key.pem >/run/client.pem
  python3 "$TESTDATA/api.py" "$@" &
  within 20 test -e /run/api.ready
  cat >/etc/kubernetes/kubelet.conf <<KUBECONFIG
clusters:
- cluster:
    certificate-authority-data: $(base64 -w0 /run/cert.pem)
    server: https://127.0.0.1:6443
users:
- user:
    client-certificate: /run/client.pem
    client-key: /run/client.pem
KUBECONFIG
}

# follow_cidr runs the unit that starts with the kubelet.
follow_cidr() {
  RUNTIME_DIRECTORY=$(mktemp -d -p /run) unit pods-cidr.service ExecStart
}

# loaded_ranges prints the subnets that containerd has in memory, by the CRI call Status.
loaded_ranges() {
  printf '\0\0\0\0\2\10\1' | curl -s --http2-prior-knowledge --unix-socket /run/containerd/containerd.sock \
    -H 'content-type: application/grpc' --data-binary @- http://localhost/runtime.v1.RuntimeService/Status | grep -ao 'subnet[^}]*'
}

# has_loaded CIDR succeeds if containerd gives new pods addresses in it.
has_loaded() {
  loaded_ranges | grep -qF "$1"
}
