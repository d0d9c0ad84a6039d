//go:build linux

package testbed

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// checkSockets fails when a process of the cloud listens where other machines could
// reach it: every password here is known, and everything runs as root.
func (te *Testbed) checkSockets(context.Context) error {
	ours := map[string]bool{}
	for pid := range te.family() {
		links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		if err != nil {
			return fmt.Errorf("find the sockets of process %d: %w", pid, err)
		}
		for _, link := range links {
			target, err := os.Readlink(link)
			if inode, isSocket := strings.CutPrefix(target, "socket:["); err == nil && isSocket {
				ours[strings.TrimSuffix(inode, "]")] = true
			}
		}
	}
	var open []string
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		content, err := os.ReadFile(table)
		if err != nil && !os.IsNotExist(err) { // there may be no IPv6
			return fmt.Errorf("read the sockets: %w", err)
		}
		open = append(open, beyondLoopback(string(content), ours)...)
	}
	if len(open) > 0 {
		return fmt.Errorf("other machines could reach what listens at %s", strings.Join(open, ", "))
	}
	return nil
}

// Addresses of loopback as proc_net_tcp has them: words of 32 bits, in the byte order
// of the machine, which is little-endian wherever this runs.
const (
	loopbackIPv4 = "7F"
	loopbackIPv6 = "00000000000000000000000001000000"
	mappedIPv4   = "0000000000000000FFFF0000"
)

// beyondLoopback gives the addresses in a table of sockets (proc_net(5)) at which one
// of these inodes listens, but for those of loopback.
func beyondLoopback(table string, inodes map[string]bool) []string {
	const local, state, inode, listens = 1, 3, 9, "0A"
	var found []string
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) <= inode || fields[state] != listens || !inodes[fields[inode]] {
			continue
		}
		address, _, _ := strings.Cut(fields[local], ":")
		four := len(address) == 8 || strings.HasPrefix(address, mappedIPv4)
		if address != loopbackIPv6 && (!four || !strings.HasSuffix(address, loopbackIPv4)) {
			found = append(found, fields[local])
		}
	}
	return found
}
