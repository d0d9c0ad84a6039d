#!/bin/sh
# The first process of a guest. It runs each line from the port "shell" as a command, and answers with
# the output, a zero byte and the exit status.
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:/busybox
mkdir -p /busybox /dev /proc /run /sys /tmp
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t tmpfs -o size=90% tmp /tmp
ln -s /proc/self/mounts /etc/mtab
busybox --install -s /busybox
for module in /modules/*; do
	busybox insmod "$module"
done
ip link set lo up

for name in shell csi; do
	until port=$(grep -lx $name /sys/class/virtio-ports/*/name); do
		sleep 1
	done
	ln -s "$(basename "${port%/name}")" /dev/$name
done

exec <>/dev/shell >&0
printf '\0%d\n' 0
while read -r line; do
	sh -ec "$line" </dev/null 2>&1
	printf '\0%d\n' $?
done
