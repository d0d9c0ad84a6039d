package nodeconfig_test

import (
	"os"
	"testing"

	"underlay/internal/testing/skip"
)

const startPod = "boot 1442; start_containerd 10.244.1.0/24,fd44:0:0:1::/64; start_pod\n"

// newNode is a machine with containerd and iptables.
func newNode(t *testing.T) machine {
	t.Helper()
	needBoot(t)
	m := newMachine(t)
	m.install(unpacked(t, "trixie") + "/usr/bin/containerd")
	for _, program := range []string{"iptables", "iptables-restore", "ip6tables", "ip6tables-restore"} {
		m.install(skip.Program(t, "nodes", "iptables", program))
	}
	return m
}

func TestMasquerade_BothFamilies(t *testing.T) {
	for name, image := range map[string]string{"nft": "", "only iptables": "hide nft\n"} {
		t.Run(name, func(t *testing.T) {
			got := newNode(t).run(image + startPod + `
				for at in 203.0.113.2 10.0.0.1 10.244.9.2 2001:db8::2 fd00::1 fd44:0:0:9::2; do source_at $at; source_at $at 53; done
				sysctl net.ipv6.conf.eth0.accept_ra
				check_node
				unit pods-masquerade.service ExecStop; source_at 203.0.113.2 81; source_at 2001:db8::2 81`)
			contains(t, got,
				"203.0.113.2 sees 10.0.0.5", "10.0.0.1 sees 10.244.1.2", "10.244.9.2 sees 10.244.1.2",
				"2001:db8::2 sees fd00::5", "fd00::1 sees fd44:0:0:1::2", "fd44:0:0:9::2 sees fd44:0:0:1::2",
				"10.0.0.1 port 53 sees 10.0.0.5", "fd00::1 port 53 sees fd00::5", "10.244.9.2 port 53 sees 10.244.1.2",
				"accept_ra = 2", "exit code 0", "203.0.113.2 port 81 sees 10.244.1.2", "2001:db8::2 port 81 sees fd44:0:0:1::2")
		})
	}
}

// The unit and the configuration of the firewall are Debian's, and a real systemd runs them.
func TestMasquerade_OutlastsTheFirewall(t *testing.T) {
	m := newNode(t)
	for file, source := range map[string]string{"/etc/systemd/system/nftables.service": "/lib/systemd/system/nftables.service", "/etc/nftables.conf": "/etc/nftables.conf"} {
		content, err := os.ReadFile(source)
		check(t, err)
		m.write(file, string(content))
	}
	// A user's manager cannot make the unit's read-only mounts.
	m.write("/etc/systemd/system/nftables.service.d/lab.conf", "[Service]\nProtectSystem=no\nProtectHome=no\n")
	got := m.run(startPod + `start_systemd nftables.service
		export XDG_RUNTIME_DIR=/run/user
		within 60 systemctl --user --quiet is-active nftables.service
		for action in reload restart stop start; do
			systemctl --user $action nftables.service
			echo "$action: $(source_at 203.0.113.2)"
		done`)
	for _, action := range []string{"reload", "restart", "stop", "start"} {
		contains(t, got, "\n"+action+": 203.0.113.2 sees 10.0.0.5")
	}
}
