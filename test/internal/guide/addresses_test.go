package guide_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"underlay/internal/testing/skip"
	"underlay/test/internal/guide"
)

const podCIDR = "10.244.1.0/24"

// need skips a test for what the machine lacks, or fails it where nothing may be left out.
func need(t *testing.T, has bool, what string) {
	t.Helper()
	skip.Lacking(t, "nodes")
	if !has {
		skip.Lacking(t, "nodes", what)
	}
}

// plugin is a network plugin's CNI configuration: the name of its file, and that of its network.
type plugin struct{ file, network string }

// Calico's are from tigera/operator, pkg/render/node.go; flannel's from its manifest.
var (
	calico  = plugin{"10-calico.conflist", "k8s-pod-network"}
	flannel = plugin{"10-flannel.conflist", "cbr0"}
)

// node is a folder with a node's files, whose pods get their addresses from the real host-local. It imitates
// containerd: the first file in /etc/cni/net.d counts, and the template is used at boot if there is none.
type node struct {
	t               *testing.T
	root, hostLocal string
	// running is the plugin whose pod runs on the node, if any. It writes its configuration.
	running plugin
	// addresses are those of the running pods, and twice those that two of them had.
	addresses, twice []string
	started          int
}

func newNode(t *testing.T) *node {
	t.Helper()
	n := &node{t: t, root: t.TempDir()}
	for _, folder := range []string{"/opt/cni/bin", "/usr/lib/cni"} {
		if path, err := exec.LookPath(filepath.Join(folder, "host-local")); err == nil {
			n.hostLocal = path
		}
	}
	need(t, n.hostLocal != "", "the CNI plugin host-local (on Debian: apt-get install containernetworking-plugins)")
	n.write("etc/containerd/config.toml", read(t, guide.Root, "manifests/node/containerd.toml"))
	return n
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(content)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *node) write(name, content string) {
	path := filepath.Join(n.root, name)
	check(n.t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(n.t, os.WriteFile(path, []byte(content), 0o600))
}

// conflist is a CNI configuration.
type conflist struct {
	Name    string
	Plugins []struct{ IPAM map[string]json.RawMessage }
}

// active returns the configuration in use; its name is "" if there is none.
func (n *node) active() (conf conflist) {
	files, err := filepath.Glob(filepath.Join(n.root, "etc/cni/net.d/*.conflist"))
	check(n.t, err)
	if len(files) > 0 {
		check(n.t, json.Unmarshal([]byte(read(n.t, files[0])), &conf))
	}
	return conf
}

func (n *node) boot() {
	n.addresses = nil
	hasTemplate := regexp.MustCompile(`(?m)^ *conf_template`).MatchString(read(n.t, n.root, "etc/containerd/config.toml"))
	if !hasTemplate || n.active().Name != "" {
		return
	}
	var conf strings.Builder
	parsed := template.Must(template.New("").Parse(read(n.t, guide.Root, "manifests/node/pods.conflist.template")))
	check(n.t, parsed.Execute(&conf, map[string][]string{"PodCIDRRanges": {podCIDR}, "Routes": {"0.0.0.0/0"}}))
	n.write("etc/cni/net.d/10-containerd-net.conflist", conf.String())
}

// startPod starts a pod if the node has a network. Pods of DaemonSets may start at any time, on a drained node too.
func (n *node) startPod() {
	if n.running.file != "" {
		n.write("etc/cni/net.d/"+n.running.file,
			fmt.Sprintf(`{"name": %q, "plugins": [{"ipam": {"type": "host-local", "subnet": %q}}]}`, n.running.network, podCIDR))
	}
	conf := n.active()
	if conf.Name == "" {
		return
	}
	ipam := maps.Clone(conf.Plugins[0].IPAM)
	ipam["dataDir"] = fmt.Appendf(nil, "%q", filepath.Join(n.root, "var/lib/cni/networks"))
	request, err := json.Marshal(map[string]any{"cniVersion": "0.4.0", "name": conf.Name, "ipam": ipam})
	check(n.t, err)
	n.started++
	command := exec.CommandContext(n.t.Context(), n.hostLocal)
	command.Env = []string{"CNI_COMMAND=ADD", fmt.Sprint("CNI_CONTAINERID=pod-", n.started), "CNI_NETNS=/none", "CNI_IFNAME=eth0", "CNI_PATH=/none"}
	command.Stdin = bytes.NewReader(request)
	out, err := command.Output()
	var result struct{ IPs []struct{ Address string } }
	if err != nil || json.Unmarshal(out, &result) != nil || len(result.IPs) != 1 {
		n.t.Fatalf("host-local: %v: %s", err, out)
	}
	address := result.IPs[0].Address
	if slices.Contains(n.addresses, address) {
		n.twice = append(n.twice, address)
	}
	n.addresses = append(n.addresses, address)
}

const (
	pluginSteps  = guide.Root + "/examples/migrations/add-or-remove-a-cni-plugin.md"
	flannelSteps = guide.Root + "/examples/migrations/flannel-to-pod-routes.md"
)

// follow does what a section of pluginSteps says, and starts a pod after every command.
func (n *node) follow(heading string, selected plugin) {
	for _, line := range slices.Concat(guide.BlocksOf(n.t, pluginSteps, heading)...) {
		begins := func(prefix string) bool { return strings.HasPrefix(line, prefix) }
		switch {
		case begins("#"), begins("kubectl drain"), begins("kubectl uncordon"), begins("kubectl annotate"):
		case begins("kubectl label") && strings.HasSuffix(line, "-"):
			n.running = plugin{}
		case begins("kubectl label"):
			n.running = selected
		case begins("kubectl wait"):
			if n.active().Name == "" {
				n.t.Fatalf("%s: the node has no network, and never becomes ready", line)
			}
		case line == "reboot":
			n.boot()
		case begins("sed "), begins("rm "):
			if out, err := exec.CommandContext(n.t.Context(), "sh", "-c", strings.ReplaceAll(line, " /", " "+n.root+"/")).CombinedOutput(); err != nil {
				n.t.Fatalf("%s: %v: %s", line, err, out)
			}
		default:
			n.t.Fatalf("%s: this test does not know the command", line)
		}
		n.startPod()
	}
}

func (n *node) want(network string) {
	n.t.Helper()
	if got := n.active().Name; got != network || len(n.twice) > 0 {
		n.t.Fatalf("got the network %q and these addresses twice: %v; want %q and none", got, n.twice, network)
	}
}

func TestChangePlugin_NoAddressTwice(t *testing.T) {
	for _, selected := range []plugin{calico, flannel} {
		t.Run(selected.network, func(t *testing.T) {
			n := newNode(t)
			n.boot()
			n.startPod()
			n.follow("Add a CNI plugin", selected)
			n.want(selected.network)
			n.follow("Remove a CNI plugin", selected)
			n.want("pods")
		})
	}
}

// What the page warns of: a plugin that starts beside running pods.
func TestChangePlugin_InPlaceGivesAnAddressTwice(t *testing.T) {
	n := newNode(t)
	n.boot()
	n.startPod()
	n.running = calico
	n.startPod()
	if len(n.twice) != 1 {
		t.Errorf("got the addresses %v, want the same twice", n.addresses)
	}
}

func TestMoveFromFlannel_NoAddressTwice(t *testing.T) {
	n := newNode(t)
	n.running = flannel
	n.startPod()
	n.running = plugin{}
	_, conf, _ := strings.Cut(guide.BlockOf(t, flannelSteps, "3. Migrate a node", "<<EOF"), "<<EOF\n")
	conf, _, _ = strings.Cut(conf, "EOF\n")
	n.write("etc/cni/net.d/05-pods.conflist", strings.ReplaceAll(conf, "$CIDR", podCIDR))
	n.startPod()
	n.want(flannel.network)

	n.follow("Add a CNI plugin", calico) // 05-pods.conflist must not stay in front of it
	n.want(calico.network)
}
