package nodeconfig_test

import (
	"strings"
	"testing"

	"underlay/internal/testing/skip"
)

const renderedFile = "/etc/cni/net.d/10-containerd-net.conflist"

func needAPI(t *testing.T) {
	t.Helper()
	needBoot(t)
	skip.Program(t, "nodes", "openssl", "openssl")
}

func TestPodCIDR_FollowsNewNode(t *testing.T) {
	needAPI(t)
	for name, config := range map[string]string{
		"default folder": "version = 2\n",
		"other folder":   "version = 2\n" + cri + ".cni]\nconf_dir = \"/etc/cni/other\"\n",
	} {
		eachContainerd(t, name, func(t *testing.T, m machine) {
			m.write(configFile, config)
			got := m.run(`boot 1442; start_containerd 10.244.1.0/24
				start_api '' 10.244.7.0/24,fd44:0:0:7::/64; follow_cidr
				within 20 has_loaded 10.244.7.0/24; start_pod
				cp /etc/cni/*/*.conflist /run/updated` +
				// containerd itself renders the same file.
				`
				kill %1; wait %1 || true; rm /etc/cni/*/*.conflist
				start_containerd 10.244.7.0/24,fd44:0:0:7::/64; diff /run/updated /etc/cni/*/*.conflist`)
			contains(t, got, "Delete the pods that still have one in 10.244.1.0/24", "inet 10.244.7.2/", "inet6 fd44:0:0:7::2/")
		})
	}
}

func TestPodCIDR_KeepsFile(t *testing.T) {
	needAPI(t)
	for name, c := range map[string]struct{ setup, want string }{
		"the same pod CIDR":      {"start_api 10.244.1.0/24", "exit code 0"},
		"no pod CIDR yet":        {"start_api ''", "exit code 1"},
		"a deleted Node":         {"start_api DELETED=10.244.7.0/24", "exit code 1"},
		"the API server is down": {"start_api 10.244.7.0/24; kill $!", "Failed to connect"},
		"no kubeconfig":          {"true", "cannot read the node's pod CIDRs with /etc/kubernetes/kubelet.conf"},
		"no curl":                {"start_api 10.244.7.0/24; hide curl", "install curl\nexit code 0"},
		"an edited template":     {`start_api 10.244.7.0/24; sed -i 's|/24"|&, "gateway": "10.244.1.9"|' ` + renderedFile, "remove it, and restart the kubelet"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newNode(t)
			m.write("bin/seq", "#!/bin/sh\necho 1\n") // a single try
			contains(t, m.run(`boot 1442; start_containerd 10.244.1.0/24; chmod +x "$ROOT/bin/seq"
				`+c.setup+`
				before=$(stat -c '%i %y' `+renderedFile+`)
				follow_cidr && echo 'exit code 0' || echo "exit code $?"
				[ "$(stat -c '%i %y' `+renderedFile+`)" = "$before" ]`), c.want)
		})
	}
}

// kubeadmUnit has the order of flags of kubeadm's packages. Its kubelet only records them.
const kubeadmUnit = `[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/bin/sh -c 'echo "flags: $$*." >/run/flags; exec sleep 600' kubelet $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
`

// With a real systemd. The API server answers only after the kubelet has restarted.
func TestPodCIDR_StartsWithKubelet(t *testing.T) {
	needAPI(t)
	m := newNode(t)
	m.write("/etc/systemd/system/kubelet.service", kubeadmUnit)
	m.run(`boot 1442; start_containerd 10.244.1.0/24
		start_systemd kubelet.service
		export XDG_RUNTIME_DIR=/run/user
		within 60 test -s /run/flags
		start_api 10.244.7.0/24; api=$!
		within 60 has_loaded 10.244.7.0/24
		within 60 sh -c '! systemctl --user --quiet is-active pods-cidr'
		kill $api; rm /run/api.ready
		systemctl --user restart kubelet
		has_loaded 10.244.7.0/24
		start_api 10.244.8.0/24
		within 60 has_loaded 10.244.8.0/24`)
}

func TestKubelet_NodeIPOfKubeadmCounts(t *testing.T) {
	needBoot(t)
	for flags, want := range map[string]string{
		"":                   "flags: --cloud-provider=external --node-ip=0.0.0.0.",
		"--v=2":              "flags: --v=2 --cloud-provider=external --node-ip=0.0.0.0.",
		"--node-ip=10.0.0.5": "flags: --node-ip=10.0.0.5 --cloud-provider=external.",
	} {
		m := newMachine(t)
		m.write("/etc/systemd/system/kubelet.service", kubeadmUnit)
		if flags != "" {
			m.write("/var/lib/kubelet/kubeadm-flags.env", `KUBELET_KUBEADM_ARGS="`+flags+"\"\n")
		}
		if got := m.run("start_systemd kubelet.service; within 60 test -s /run/flags; cat /run/flags"); !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}
