#!/bin/bash
# image.sh MIRROR writes into the current directory what a guest boots: root.cpio with the tools of
# Debian 12, as the driver's image has them, and for each kernel vmlinuz-SERIES and modules-SERIES.cpio.
set -eu -o pipefail
mirror=$1
tools=busybox-static,coreutils,dash,grep,kmod,socat,udev,util-linux,mount,fdisk,e2fsprogs,xfsprogs,btrfs-progs
modules='virtio_pci virtio_console virtio_blk virtio_scsi sd_mod ata_piix ahci loop crc32c_generic ext4 xfs btrfs'

# The packages are only unpacked: their scripts would take longer than the tests.
mmdebstrap --variant=extract --keyring=/usr/share/keyrings/debian-archive-keyring.gpg \
	--include="$tools,linux-image-amd64,linux-image-6.12-amd64" bookworm root \
	"deb $mirror bookworm main" "deb $mirror-security bookworm-security main"
cp root/bin/busybox .
pack() { (cd "$1" && find . | ../busybox cpio -o -H newc) >"$1.cpio"; }

if [ -d root/usr/lib/modules ] && [ ! -L root/lib ]; then
	mv root/usr/lib/modules/* root/lib/modules/
fi
for series in 6.1 6.12; do
	release=$(basename root/lib/modules/"$series".*)
	mv "root/boot/vmlinuz-$release" "vmlinuz-$series"
	# depmod reads every module, so most of those that no disk needs go first.
	rm -r "root/lib/modules/$release"/kernel/{net,sound,drivers/{gpu,infiniband,media,net}}
	chroot root /sbin/depmod "$release"
	# The modules are numbered in the order in which they load.
	mkdir -p "modules-$series/modules"
	number=100
	files=$(chroot root /sbin/modprobe --set-version "$release" --all --show-depends $modules | awk '$1 == "insmod" && !seen[$2]++ {print $2}')
	for file in $files; do
		number=$((number + 1))
		case $file in
		*.xz) ./busybox xzcat "root$file" ;;
		*) cat "root$file" ;;
		esac >"modules-$series/modules/$number-$(basename "$file" .xz)"
	done
	pack "modules-$series"
	rm -r "modules-$series"
done

rm -rf root/{boot,var,lib/modules,lib/udev/hwdb.d,usr/share,usr/lib/python3*,usr/bin/python3*,usr/lib/*/{gconv,perl*,libicu*}}
# Of udev's rules, only those for the links of disks are wanted.
find root/lib/udev/rules.d -type f ! -name 60-persistent-storage.rules -delete
pack root
rm -r root
