// Package nodeconfig_test gives the output of `underlay node-config` to the programs that read it on a node.
package nodeconfig_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"underlay/cli/commands/nodeconfig"
	"underlay/internal/testing/skip"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func contains(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}

// need ends a test unless it runs as root on Debian.
func need(t *testing.T) {
	t.Helper()
	skip.Large(t)
	skip.Program(t, "nodes", "apt", "apt-get")
	if os.Geteuid() != 0 {
		skip.Lacking(t, "nodes", "root")
	}
}

// unpacked returns a folder with packages of a Debian suite. It fetches them once, and installs nothing.
func unpacked(t *testing.T, suite string) string {
	t.Helper()
	need(t)
	cache, err := os.UserCacheDir()
	check(t, err)
	dir := filepath.Join(cache, "underlay", "node-config", suite)
	out, err := exec.CommandContext(t.Context(), "sh", "testdata/unpack.sh", suite, dir).CombinedOutput()
	if err != nil {
		skip.Lacking(t, "nodes", "the packages of Debian "+suite+": "+string(out))
	}
	return dir
}

// dualStack is a node on a network with an MTU of 1442. limit is --mtu.
func dualStack(t *testing.T, limit int) nodeconfig.Node {
	t.Helper()
	pods, err := nodeconfig.ParseRanges("pods", []string{"10.244.0.0/16", "fd44::/56"})
	check(t, err)
	subnets, err := nodeconfig.ParseRanges("nodes", []string{"10.0.0.0/24", "fd00::/64"})
	check(t, err)
	node, err := nodeconfig.Build(nodeconfig.Settings{
		Pods: pods, Network: nodeconfig.Network{Subnets: subnets, MTUs: []int{1442}}, MTU: limit,
		Image: "ccm", ClusterName: "blue", CloudConf: "[Global]\npassword={{{#\n",
	})
	check(t, err)
	return node
}

// machine is a folder whose etc and var/lib outlast a boot.
type machine struct {
	t    *testing.T
	root string
}

func newMachine(t *testing.T) machine {
	t.Helper()
	need(t)
	m := machine{t, t.TempDir()}
	check(t, dualStack(t, 0).WriteFolder(m.root))
	check(t, os.Mkdir(filepath.Join(m.root, "bin"), 0o755))
	m.install(skip.Program(t, "nodes", "mawk", "awk"))
	m.install(skip.Program(t, "nodes", "iproute2", "ip"))
	m.install(skip.Program(t, "nodes", "nftables", "nft"))
	return m
}

// install puts a program first in PATH, without the detour through /etc/alternatives.
func (m machine) install(program string) {
	m.t.Helper()
	target, err := filepath.EvalSymlinks(program)
	check(m.t, err)
	check(m.t, os.Symlink(target, filepath.Join(m.root, "bin", filepath.Base(program))))
}

func (m machine) write(name, content string) {
	m.t.Helper()
	path := filepath.Join(m.root, name)
	check(m.t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(m.t, os.WriteFile(path, []byte(content), 0o644))
}

func (m machine) read(name string) string {
	m.t.Helper()
	content, err := os.ReadFile(filepath.Join(m.root, name))
	check(m.t, err)
	return string(content)
}

// run runs commands with the functions of testdata/machine.sh, in new namespaces that end with the commands.
func (m machine) run(commands string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 3*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc",
		"bash", "-euc", ". testdata/machine.sh\n"+commands)
	shell.Env = []string{"ROOT=" + m.root, "PATH=" + m.root + "/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
	out, err := shell.CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}
