//go:build linux

// Package flannel is the real flannel on the nodes of a lab: its daemon with the VXLAN and
// host-gw backends and its CNI plugin, built from their source, and deployed as a
// DaemonSet with the names that flannel's own manifest has. It is what pod routes
// are compared with, and what clusters move away from.
package flannel

import (
	_ "embed" // the build modules
	"os/exec"

	"underlay/test/internal/pinned"
)

// Version is that of the daemon, as flannel tags it.
const Version = "v0.28.4"

var (
	//go:embed build/flanneld.mod
	daemonMod []byte
	//go:embed build/flanneld.sum
	daemonSum []byte
	//go:embed build/plugin.mod
	pluginMod []byte
	//go:embed build/plugin.sum
	pluginSum []byte
)

var (
	daemon = pinned.Module{Name: "flanneld", Mod: daemonMod, Sum: daemonSum, Cgo: true} // one backend is written in C
	plugin = pinned.Module{Name: "flannel-plugin", Mod: pluginMod, Sum: pluginSum}
)

// Lacks lists what this computer lacks to build and run flannel.
func Lacks() []string {
	var lacks []string
	if _, err := exec.LookPath("gcc"); err != nil {
		lacks = append(lacks, "the program gcc (on Debian and Ubuntu: apt-get install gcc libc6-dev)")
	}
	if _, err := exec.LookPath("ethtool"); err != nil {
		lacks = append(lacks, "the program ethtool (on Debian and Ubuntu: apt-get install ethtool)")
	}
	return lacks
}
