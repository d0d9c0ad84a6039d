package nodeconfig_test

import (
	"strings"
	"testing"
)

func TestCheck_NamesWhatIsLacking(t *testing.T) {
	const dropAll = "nft add table inet filter; nft add chain inet filter forward '{ type filter hook forward priority 0; policy drop; }'"
	for damage, want := range map[string]string{
		"nft flush ruleset; hide nft iptables ip6tables": "neither nft nor iptables: install",
		"nft delete table ip pods":                       "rules that masquerade 10.244.0.0/16 are not loaded",
		"iptables -P FORWARD DROP":                       "drops forwarded packets",
		dropAll:                                          "drops forwarded packets",
		"echo net.ipv4.ip_forward=0 >/etc/sysctl.d/99-hardening.conf; sysctl -qp /etc/sysctl.d/99-hardening.conf":    "from /etc/sysctl.d/99-hardening.conf",
		"mkdir -p /etc/cni/net.d; touch /etc/cni/net.d/87-podman-bridge.conflist":                                    "87-podman-bridge.conflist replaces",
		"ip link add public up type veth; ip route replace default dev public":                                       "route to 10.244.0.0/16 does not lead into 10.0.0.0/24",
		"ln -s /bin/true $ROOT/bin/kubelet":                                                                          "CNI plugin ptp is not in",
		`printf 'version = 2\n[plugins."io.containerd.grpc.v1.cri".cni]\nconf_template = "/other"\n' >` + configFile: "does not use the CNI template",
	} {
		m := newNode(t)
		m.write(configFile, "version = 2\n"+cri+".cni]\nbin_dir = \"/opt/cni/bin\"\n")
		contains(t, m.run("boot 1442; "+damage+"; check_node"), want, "exit code 1")
	}
}

func TestCheck_AcceptsWhatWorks(t *testing.T) {
	for _, setup := range []string{
		"ln -s /bin/true $ROOT/bin/kubelet",
		"iptables -P FORWARD DROP; iptables -A FORWARD -s 10.244.0.0/16 -j ACCEPT; iptables -A FORWARD -d 10.244.0.0/16 -j ACCEPT",
		"ip link add public up type veth; ip route replace default dev public; ip route add 10.244.0.0/16 via 10.0.0.1",
		"start_containerd 10.244.0.0/24,fd44::/64; start_pod",
	} {
		m := newNode(t)
		m.write(configFile, "version = 2\n"+cri+".cni]\nbin_dir = \"/usr/lib/cni\"\n")
		if got := m.run("boot 1442; " + setup + "; check_node"); !strings.Contains(got, "exit code 0") {
			t.Errorf("%s: got %s", setup, got)
		}
	}
}

// cloud-init's library writes the script of runcmd. A stand-in for systemctl has no units but those of the user data.
func TestCloudInit_FailsWithTheCheck(t *testing.T) {
	for name, c := range map[string]struct{ image, later, want string }{
		"a sound node":                   {"", "true", "exit code 0"},
		"containerd comes later":         {"hide containerd", "true", "exit code 0"},
		"a later part fails":             {"", "false", "exit code 1"},
		"a later part runs all the same": {"hide nft iptables ip6tables", "echo joined", "joined\nunderlay: pods have no way out"},
		"the check fails":                {"hide nft iptables ip6tables", "true", "exit code 1"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newNode(t)
			m.write("bin/systemctl", `#!/bin/sh
				case $* in
				'restart pods-check.service') sh /etc/underlay/pods-check.sh ;;
				*is-active* | try-restart*) exit 4 ;;
				esac`)
			m.write("bin/journalctl", "#!/bin/sh\n")
			m.write("bin/sysctl", "#!/bin/sh\n[ \"$1\" = --system ] || exec /usr/sbin/sysctl \"$@\"\n") // only the lab's namespace is the node's
			contains(t, m.run(`chmod +x "$ROOT"/bin/{systemctl,journalctl,sysctl}
				`+m.withCloudInit("runcmd.py")+` '`+c.later+`' >/run/runcmd
				boot 1442; prepare_containerd
				`+c.image+`
				sh /run/runcmd && echo 'exit code 0' || echo "exit code $?"`), c.want)
		})
	}
}
