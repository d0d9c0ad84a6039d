//go:build linux

package kubernetes

import (
	"os/exec"
	"path/filepath"
	"regexp"

	"underlay/test/internal/machine"
)

// sshFiles gives the suite a new key, and returns the files with which a node lets it log in and stop
// the kubelet.
func (c *cluster) sshFiles() []machine.File {
	c.t.Helper()
	key := filepath.Join(c.Folder(), "ssh-key")
	printed, err := exec.CommandContext(c.t.Context(), "dropbearkey", "-t", "ed25519", "-f", key).Output()
	must(c.t, err)
	must(c.t, exec.CommandContext(c.t.Context(), "dropbearconvert", "dropbear", "openssh", key, key+".pem").Run())
	c.t.Setenv("KUBE_SSH_KEY_PATH", key+".pem")
	c.t.Setenv("KUBE_SSH_USER", "root")
	c.t.Setenv("KUBE_SSH_BASTION", "")
	return []machine.File{
		machine.Systemctl,
		{Path: "/usr/bin/sudo", Content: []byte("#!/bin/sh\nexec env \"$@\"\n"), Mode: 0o755},
		{Path: "/etc/passwd", Content: []byte("root:x:0:0::/run/root:/bin/sh\n"), Mode: 0o644},
		{Path: "/run/root/.ssh/authorized_keys", Content: regexp.MustCompile(`ssh-ed25519 .*\n`).Find(printed), Mode: 0o600},
	}
}

// startSSH starts a server on each node, which takes no passwords and ends with the node. Without
// an RSA host key, the dropbear of Debian 12 fails an assertion when the suite connects.
func (c *cluster) startSSH() {
	c.t.Helper()
	for _, m := range c.Machines() {
		_, err := m.Exec(c.t.Context(), "sh", "-c",
			"dropbearkey -t rsa -f /run/host-key && dropbear -E -s -r /run/host-key -p "+m.Address+":22 >/var/log/dropbear.log 2>&1")
		must(c.t, err)
	}
}
