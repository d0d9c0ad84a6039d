#!/bin/sh
# install.sh REPOSITORY runs on each server, as root. It gives a stock Ubuntu or Debian containerd and kubeadm.
# An image that has kubeadm stays as it is.
set -eu
! command -v kubeadm >/dev/null || exit 0
export DEBIAN_FRONTEND=noninteractive

# The image's own updates may hold the locks of apt for some minutes after the first boot.
packages() {
  for try in 1 2 3 4 5; do
    apt-get -qq update && apt-get -qq -y -o DPkg::Lock::Timeout=600 install --no-install-recommends "$@" && return
    [ $try = 5 ] || sleep 20
  done
  return 1
} </dev/null

packages ca-certificates containerd curl nftables

# kubeadm's kubelet uses systemd's control groups, and its package has the CNI plugins in /opt/cni/bin.
mkdir -p /etc/containerd /etc/apt/keyrings
cat >/etc/containerd/config.toml <<'TOML'
version = 2
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/opt/cni/bin"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
  SystemdCgroup = true
TOML
systemctl restart containerd
# At boot, the image may have lacked nft.
[ ! -e /etc/nftables.d/pods.nft ] || systemctl restart pods-masquerade

curl --fail --silent --show-error --location --output /etc/apt/keyrings/kubernetes.asc "$1/Release.key"
echo "deb [signed-by=/etc/apt/keyrings/kubernetes.asc] $1/ /" >/etc/apt/sources.list.d/kubernetes.list
packages kubelet kubeadm
apt-mark hold kubelet kubeadm
systemctl enable kubelet
