package nodeconfig_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"underlay/internal/testing/skip"
)

// systemctl stands in for systemd: it runs the commands that the user data gives to the two units.
const systemctl = `#!/bin/sh -e
run() { sh -ec "$(sed -n "s/^$2=-\{0,1\}//p" "/etc/systemd/system/$1")"; }
case $* in
'restart containerd') run containerd.service.d/05-pods.conf ExecStartPre ;;
'restart pods-masquerade') run pods-masquerade.service ExecStart ;;
'enable kubelet') echo 'the kubelet is enabled' ;;
esac
`

// onStockImage runs in new namespaces, on a copy of the image with the node's files. The repository is on loopback.
const onStockImage = `
	cp -a "$STOCK" image; cp -a etc usr srv image/
	mount --bind image image; mount -t proc proc image/proc; mount --bind /dev image/dev
	ip link set lo up
	exec chroot image sh -ec '
		sysctl -qp /etc/sysctl.d/90-pods.conf
		sh /etc/underlay/pods-check.sh
		busybox httpd -p 127.0.0.1:80 -h /srv
		sh -s http://127.0.0.1/core:/stable:/v1.37/deb </srv/install.sh
		sh /etc/underlay/pods-check.sh
		containerd config dump | grep SystemdCgroup
		echo "held: $(apt-mark showhold | xargs)"
		echo "again: [$(sh -s http://127.0.0.1/none </srv/install.sh 2>&1)]"'`

// TestInstall_OnStockDebian runs install.sh of the Terraform example with the real apt and Debian's real packages.
func TestInstall_OnStockDebian(t *testing.T) {
	needBoot(t)
	m := newMachine(t)
	skip.Program(t, "nodes", "mmdebstrap", "mmdebstrap")
	skip.Program(t, "nodes", "gpg", "gpg")
	cache, err := os.UserCacheDir()
	check(t, err)
	stock := filepath.Join(cache, "underlay", "node-config", "stock")
	script, err := os.ReadFile("../../examples/terraform/install.sh")
	check(t, err)
	m.write("srv/install.sh", string(script))
	m.write("usr/local/sbin/systemctl", systemctl)
	check(t, os.Chmod(filepath.Join(m.root, "usr/local/sbin/systemctl"), 0o755))
	output(t, exec.CommandContext(t.Context(), "sh", "testdata/stock.sh", stock))
	output(t, exec.CommandContext(t.Context(), "sh", "testdata/repository.sh", filepath.Join(m.root, "srv/core:/stable:/v1.37/deb")))

	server := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", onStockImage)
	server.Dir, server.Env = m.root, []string{"STOCK=" + stock, "PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"}
	contains(t, output(t, server),
		"containerd is not installed yet", "the kubelet is enabled", "SystemdCgroup = true", "held: kubeadm kubelet", "again: []")
}

// output returns what a command prints, which must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd.Args[:2], err, out)
	}
	return string(out)
}
