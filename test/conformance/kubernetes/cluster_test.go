//go:build linux

package kubernetes

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/lab"
	"underlay/test/internal/machine"
	"underlay/test/internal/suite"
)

// nodes are those of a cluster. The first runs the controller manager.
var nodes = []string{"node-1", "node-2", "node-3"}

// cluster is a lab with the suite that tests it.
type cluster struct {
	*lab.Lab
	t     *testing.T
	suite suite.Suite
}

// startCluster starts a lab without nodes. What a failed test leaves to read is in bin/conformance.
func startCluster(t *testing.T, b built) *cluster {
	t.Helper()
	logs := filepath.Join(b.Options.Root, "bin", "conformance", t.Name())
	must(t, os.RemoveAll(logs))
	must(t, os.MkdirAll(logs, 0o755))
	b.Options.Name, b.Options.NodeGrace = "lab", 2*time.Minute // a busy kubelet must not count as lost
	l, err := lab.Start(t.Context(), b.Options)
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			keepLogs(t, l, logs)
		}
		must(t, l.Close(t.Context()))
	})
	return &cluster{Lab: l, t: t, suite: suite.Suite{Program: b.Program, Logs: logs, Args: []string{
		"-num-nodes=" + strconv.Itoa(len(nodes)),
		"-provider=local", "-kubeconfig=" + l.Cluster.Kubeconfig(), "-kubectl-path=" + b.Options.Binaries[kube.Kubectl],
	}}}
}

// keepLogs copies the logs of the nodes and their pods.
func keepLogs(t *testing.T, l *lab.Lab, dir string) {
	t.Helper()
	for _, m := range l.Machines() {
		if err := os.CopyFS(filepath.Join(dir, m.Name), os.DirFS(filepath.Join(m.Dir, "log"))); err != nil {
			t.Log(err)
		}
	}
}

// addNodes boots the nodes, and waits until they are ready and have their routes.
func (c *cluster) addNodes(images []string, files []machine.File) {
	c.t.Helper()
	staticPod, err := c.StaticPod(c.t.Context())
	must(c.t, err)
	for i, name := range nodes {
		spec := lab.MachineSpec{Name: name, Images: images, Files: files}
		if i == 0 {
			spec.ControlPlane, spec.StaticPod, spec.Files = true, true, slices.Concat(files, staticPod)
		}
		_, err := c.Add(c.t.Context(), spec)
		must(c.t, err)
	}
	c.awaitReady(nodes...)
}

func (c *cluster) awaitReady(names ...string) {
	c.t.Helper()
	for _, name := range names {
		for _, state := range []string{"create", "condition=Ready", "condition=NetworkUnavailable=false"} {
			c.kubectl("wait", "--for="+state, "--timeout=5m", "node/"+name)
		}
	}
}

func (c *cluster) kubectl(args ...string) {
	c.t.Helper()
	_, err := c.Kubectl(c.t.Context(), args...)
	must(c.t, err)
}
