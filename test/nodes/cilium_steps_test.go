//go:build linux

package nodes

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/cilium"
	"underlay/test/internal/guide"
	"underlay/test/internal/helm"
	"underlay/test/internal/lab"
)

const (
	cniGuide    = "docs/how-to/keep-your-cni-plugin.md"
	ciliumSteps = "examples/migrations/cilium-vxlan-to-routes.md"
)

// ciliumTime is how long three agents may take to compile and load their programs on two cores.
const ciliumTime = 10 * time.Minute

// serviceProxy is what implements Services on the nodes.
type serviceProxy int

const (
	kubeProxy serviceProxy = iota
	ciliumReplacement
)

// buildCilium makes Cilium's image and helm in dir.
func buildCilium(ctx context.Context, dir string, say func(string)) error {
	program, err := helm.Program(helm.V4)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "helm"), content, 0o755); err != nil {
		return err
	}
	return cilium.Build(ctx, dir, say)
}

// startForCilium starts three nodes without a network plugin. On a real cloud, node-2 is in another subnet, unless
// the nodes get no pod CIDRs. Their folder has the files that the guide's commands name.
func startForCilium(t *testing.T, options lab.Options, proxy serviceProxy) *testLab {
	t.Helper()
	options.Name, options.NodeGrace, options.SecondSubnet = "cilium", 2*time.Minute, options.MovesPackets() && !options.NoPodCIDRs
	w := startLab(t, options)
	t.Cleanup(w.explainCilium)
	for _, name := range verifiedNodes {
		spec := ciliumMachine(name, proxy)
		spec.SecondSubnet = options.SecondSubnet && name == "node-2"
		w.add(spec)
	}
	w.until(ciliumTime, func(ctx context.Context) string {
		if _, err := w.Kubectl(ctx, append([]string{"get", "nodes"}, verifiedNodes...)...); err != nil {
			return err.Error()
		}
		return ""
	})
	for _, m := range w.Machines() {
		w.requireIsolated(m)
	}
	w.must(w.Label(t.Context(), verifiedNodes[0], "node-role.kubernetes.io/control-plane="))
	w.writeGuideFiles(proxy)
	w.kubectl("-n", "kube-system", "create", "secret", "generic", "cloud-config", "--from-file="+filepath.Join(w.Folder(), "cloud.conf"))
	w.log("nodes have registered")
	return w
}

func ciliumMachine(name string, proxy serviceProxy) lab.MachineSpec {
	return lab.MachineSpec{
		Name: name, ControlPlane: true, Images: []string{cilium.Archive(built.Dir)},
		OtherNetwork: true, CgroupNamespace: true, NoKubeProxy: proxy == ciliumReplacement,
	}
}

// requireIsolated ends the test if Cilium on a machine could change this computer.
func (l *testLab) requireIsolated(m *lab.Machine) {
	l.t.Helper()
	// Only the root of all control groups lacks cgroup.type.
	_, err := m.Exec(l.t.Context(), "unshare", "--mount", "sh", "-ec", `
mount -t cgroup2 none /tmp
test -e /tmp/cgroup.type
for file in unprivileged_bpf_disabled timer_migration; do mountpoint -q /proc/sys/kernel/$file; done`)
	l.must(err)
}

func (l *testLab) guideCode(heading, language string) []string {
	l.t.Helper()
	return guide.Code(l.t, filepath.Join(built.Root, cniGuide), heading, language)
}

// ciliumCommands returns the shell blocks of a section of the migration steps.
func (l *testLab) ciliumCommands(heading string) []string {
	l.t.Helper()
	return guide.Code(l.t, filepath.Join(built.Root, ciliumSteps), heading, "sh")
}

func (l *testLab) writeGuideFiles(proxy serviceProxy) {
	l.t.Helper()
	values := l.guideCode("Cilium", "yaml")[0]
	replacement := ""
	if proxy == ciliumReplacement {
		host, port, err := net.SplitHostPort(l.Address())
		l.must(err)
		replacement = strings.NewReplacer("10.0.0.10", host, "6443", port).Replace(l.guideCode("Cilium without kube-proxy", "yaml")[0])
	}
	for name, content := range map[string]string{
		"cloud.conf":         l.CloudConf(),
		"values.yaml":        l.guideCode("Use routes on the router", "yaml")[0],
		"cilium-values.yaml": values + replacement,
		"vxlan-values.yaml":  "ipam: {mode: kubernetes}\n" + replacement,
		"lab-values.yaml":    fmt.Sprintf("%scni: {binPath: %s}\n", cilium.Values, lab.PluginFolder()),
	} {
		l.must(os.WriteFile(filepath.Join(l.Folder(), name), []byte(content), 0o600))
	}
	// helm takes cilium/cilium for a folder if there is one.
	chart, err := cilium.Chart(built.Dir)
	l.must(err)
	l.must(os.Mkdir(filepath.Join(l.Folder(), "cilium"), 0o755))
	l.must(os.Symlink(chart, filepath.Join(l.Folder(), "cilium/cilium")))
}

// withLabValues makes helm add them to Cilium's releases, and skip the repository, which is out of reach.
const withLabValues = `helm() {
  case "$*" in
  repo*) ;;
  *cilium/cilium*) command helm "$@" --values lab-values.yaml ;;
  *) command helm "$@" ;;
  esac
}
`

// administer runs commands as the cluster's administrator, in the lab's folder.
func (l *testLab) administer(scripts ...string) {
	l.t.Helper()
	for _, script := range scripts {
		ctx, cancel := context.WithTimeout(l.t.Context(), ciliumTime)
		cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", withLabValues+script)
		cmd.Dir, cmd.WaitDelay = l.Folder(), time.Second
		cmd.Env = append(os.Environ(), "HOME="+l.Folder(), "KUBECONFIG="+l.Cluster.Kubeconfig(),
			"PATH="+strings.Join([]string{built.Dir, filepath.Dir(built.Binaries[kube.Kubectl]), os.Getenv("PATH")}, ":"))
		out, err := cmd.CombinedOutput()
		cancel()
		l.log(script + "\n" + string(out))
		l.must(err)
	}
}

// installUnderlay installs or upgrades the chart of the controller manager.
func (l *testLab) installUnderlay(flags string) {
	l.t.Helper()
	chart := filepath.Join(built.Root, "charts/openstack-cloud-controller-manager")
	l.administer("helm upgrade --install underlay " + chart + " --namespace kube-system --set image.check=false,secret.create=false " + flags)
}

// untilCiliumReady waits for the agents' programs, which they load after their pods have become ready.
func (l *testLab) untilCiliumReady() {
	l.t.Helper()
	l.kubectl("-n", "kube-system", "rollout", "status", "daemonset/cilium", "--timeout="+ciliumTime.String())
	for agent := range strings.FieldsSeq(l.kubectl("-n", "kube-system", "get", "pods", "-l", "k8s-app=cilium", "-o", "name")) {
		l.until(ciliumTime, func(ctx context.Context) string {
			states, err := l.Kubectl(ctx, "-n", "kube-system", "exec", agent, "-c", "cilium-agent", "--",
				"cilium-dbg", "endpoint", "list", "-o", "jsonpath={[*].status.state}")
			if err != nil || !slices.Equal(slices.Compact(strings.Fields(states)), []string{"ready"}) {
				return fmt.Sprintf("%s has endpoints in the states %q (%v)", agent, states, err)
			}
			return ""
		})
	}
	l.log("Cilium is ready")
}

// wantTunnel checks whether each node has a VXLAN device.
func (l *testLab) wantTunnel(want bool) {
	l.t.Helper()
	for _, m := range l.Machines() {
		out, err := m.Exec(l.t.Context(), "ip", "-oneline", "link", "show", "type", "vxlan")
		l.must(err)
		if strings.Contains(out, cilium.Device) != want || !want && out != "" {
			l.t.Errorf("%s: got the tunnels %q, want one: %t", m.Name, out, want)
		}
	}
}

func (l *testLab) explainCilium() {
	if !l.t.Failed() || l.Interrupted() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(l.t.Context()), 20*time.Second)
	defer cancel()
	out, err := l.Kubectl(ctx, "logs", "-n", "kube-system", "-l", "app.kubernetes.io/part-of=cilium", "--all-containers", "--ignore-errors", "--prefix", "--tail=15")
	l.t.Logf("Cilium (%v):\n%s", err, out)
}
