#!/bin/bash
# debian.sh MIRROR installs Debian 13 into ./root, with all that a node needs besides Kubernetes.
set -eu -o pipefail
mirror=$1
system=linux-image-amd64,zstd,systemd-sysv,udev,dbus,kmod,procps,iproute2,e2fsprogs,busybox-static
login=cloud-init,netplan.io,openssh-server,sudo
node=containerd,runc,containernetworking-plugins,nftables,iptables,ipset,ipvsadm,conntrack,ethtool

# The initrd has only what mounts the root: each further module costs seconds under emulation.
small_initrd='mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"
	printf "%s\n" MODULES=list COMPRESSLEVEL=1 RESUME=none >"$1/etc/initramfs-tools/conf.d/small"
	printf "%s\n" virtio_pci virtio_blk ext4 crc32c_generic >"$1/usr/share/initramfs-tools/modules.d/small"'

mmdebstrap --variant=minbase --keyring=/usr/share/keyrings/debian-archive-keyring.gpg --dpkgopt=force-unsafe-io \
	--dpkgopt='path-exclude=/usr/share/'{doc,man,locale}'/*' --setup-hook="$small_initrd" \
	--include="$system,$login,$node" trixie root \
	"deb $mirror trixie main" "deb $mirror-security trixie-security main"
