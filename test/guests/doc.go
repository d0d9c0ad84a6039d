// Package guests tests the node service of the CSI driver on Debian's kernels 6.1 and 6.12, in QEMU guests
// whose disks are plugged as Nova's libvirt driver plugs them. The guests are emulated in software, run from
// memory and have no network.
package guests
