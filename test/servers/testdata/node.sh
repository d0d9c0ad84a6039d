#!/bin/bash
# node.sh DEBIAN makes a node's image in the current directory: disk, kernel and initrd. DEBIAN is the root that
# debian.sh has installed. ./programs has kubeadm and the kubelet, and ./images the archives of container images.
set -eu -o pipefail
cp -a "$1" root
trap 'rm -rf root' EXIT
write() { install -D -m 644 /dev/stdin "root$1"; }

# What Kubernetes' own packages install.
install programs/* root/usr/bin/
write /usr/lib/systemd/system/kubelet.service <<'UNIT'
[Unit]
Wants=network-online.target
After=network-online.target
[Service]
ExecStart=/usr/bin/kubelet
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
UNIT
write /usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf <<'UNIT'
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet --housekeeping-interval=60s --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \
  --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
UNIT
echo KUBELET_EXTRA_ARGS= | write /etc/default/kubelet

# The user data has to add to these settings. No pod starts if it loses one.
write /etc/containerd/config.toml <<TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "$(programs/kubeadm config images list --kubernetes-version "$(programs/kubeadm version -o short)" | grep /pause:)"
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
  SystemdCgroup = true
TOML
printf '%s\n' overlay nf_conntrack ip_vs ip_vs_rr | write /etc/modules-load.d/kubernetes.conf

# Under emulation, each switch between processes empties QEMU's caches. These settings make switches rare,
# without which the API server does not start in time.
write /etc/systemd/system.conf.d/emulated.conf <<'UNIT'
[Manager]
TimerSlackNSec=10ms
DefaultEnvironment=GOMAXPROCS=1 GOGC=400
UNIT
write /etc/tmpfiles.d/emulated.conf <<'FILES'
w /sys/kernel/debug/sched/features - - - - NO_WAKEUP_PREEMPTION
w /sys/kernel/debug/sched/base_slice_ns - - - - 20000000
FILES

# slim POD FLAG... writes a patch for a static pod of kubeadm. Its probes would make a TLS handshake every second.
slim() {
	local pod=$1 container=/spec/containers/0 flag
	shift
	{
		echo "- {op: add, path: $container/env, value: [{name: GOMAXPROCS, value: '1'}, {name: GOGC, value: '400'}]}"
		for flag in "$@"; do echo "- {op: add, path: $container/command/-, value: '$flag'}"; done
	} | write "/etc/kubernetes-patches/$pod+json.yaml"
	echo "spec: {containers: [{name: $pod, livenessProbe: null, readinessProbe: null, startupProbe: null}]}" |
		write "/etc/kubernetes-patches/$pod+strategic.yaml"
}
slim etcd --heartbeat-interval=500 --election-timeout=2500 --log-level=error
slim kube-apiserver --enable-priority-and-fairness=false --disable-admission-plugins=ValidatingAdmissionPolicy,MutatingAdmissionPolicy \
	--etcd-count-metric-poll-period=0
slim kube-controller-manager --leader-elect=false --node-monitor-grace-period=10m --node-monitor-period=20s \
	--controllers=-validatingadmissionpolicy-status-controller,-resourcequota-controller,-horizontal-pod-autoscaler-controller
slim kube-scheduler --leader-elect=false

# The cloud has no metadata service and no DNS.
write /etc/cloud/cloud.cfg.d/90-lab.cfg <<'YAML'
datasource_list: [ConfigDrive]
ssh_genkeytypes: [ed25519]
manage_etc_hosts: true
locale: false
apt: {preserve_sources_list: true}
YAML
rm -f root/etc/resolv.conf root/etc/ssh/ssh_host_* root/etc/apt/apt.conf.d/*proxy*
: >root/etc/resolv.conf
: >root/etc/machine-id
echo 'LABEL=root / ext4 defaults 0 0' >root/etc/fstab
chroot root systemctl -q enable kubelet containerd systemd-networkd
chroot root systemctl -q mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service ldconfig.service getty.target systemd-firstboot.service

# Images are unpacked here, as image builders do it. Under emulation that takes minutes.
mkdir root/images
unshare --mount --net --pid --fork bash -ec '
	mount --bind root root
	mount --bind images root/images
	mount -t proc proc root/proc
	mount -t tmpfs tmpfs root/run
	chroot root containerd >containerd.log 2>&1 &
	for archive in images/*.tar; do
		chroot root ctr --connect-timeout 1m --namespace k8s.io images import "/$archive" ||
			{ sleep 10; chroot root ctr --namespace k8s.io images import "/$archive"; }
	done
	kill $!
	wait'
rmdir root/images

cp root/boot/vmlinuz-* kernel
cp root/boot/initrd.img-* initrd
rm -r root/boot/{vmlinuz,initrd}* root/usr/lib/modules/*/kernel/{sound,drivers/{gpu,infiniband,media,net/{wireless,ethernet}}}
# cloud-init grows the filesystem to the flavor's disk.
mkfs.ext4 -q -L root -d root disk "$(($(du -sm root | cut -f1) + 300))M"
