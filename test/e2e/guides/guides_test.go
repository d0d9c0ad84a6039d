// Package guides runs the commands of the tutorial and of the everyday guides as they are written, between a real
// Kubernetes control plane and the simulated OpenStack. There are no kubelets, so no pod runs.
package guides

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/guide"
	"underlay/test/internal/testcluster"
)

// patience is more than any step takes on a busy machine.
const patience = 5 * time.Minute

// awaitDefinitions is the command that waits until all custom resource definitions are served.
var awaitDefinitions = "kubectl " + strings.Join(kube.AwaitDefinitions, " ")

// step is a section of a page, and what has to come true after its commands.
type step struct {
	heading string
	then    func(ctx context.Context) bool
}

// sections returns the blocks of a page that are marked as sh, joined by heading.
func sections(t *testing.T, page string) map[string]string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(guide.Root, "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	for part := range strings.SplitSeq(strings.Replace(string(content), "# ", "", 1), "\n## ") {
		heading, text, _ := strings.Cut(part, "\n")
		for _, block := range strings.Split(text, "```sh\n")[1:] {
			commands, _, _ := strings.Cut(block, "```")
			found[heading] += commands
		}
	}
	return found
}

// follow runs the sections of a page in the shell that prelude sets up. Every section with commands needs a step.
func follow(t *testing.T, page, prelude string, steps []step) {
	t.Helper()
	left := sections(t, page)
	for _, s := range steps {
		commands, found := left[s.heading]
		if !found {
			t.Fatalf("%s has no commands under %q", page, s.heading)
		}
		delete(left, s.heading)
		shell(t, prelude+"\n"+commands)
		await(t, "the result of "+s.heading, s.then)
	}
	for heading := range left {
		t.Errorf("%s: no step runs the commands under %q", page, heading)
	}
}

// shell runs commands at the top of the tree, and returns their standard output.
func shell(t *testing.T, commands string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = guide.Root, &stderr, time.Second
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()} // no cloud and no cluster of the user
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s\n%v\n%s%s", commands, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func await(t *testing.T, what string, done func(ctx context.Context) bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(t.Context()); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited %s for %s", patience, what)
		}
	}
}

// needClient skips a test on a machine without the openstack command.
func needClient(t *testing.T) {
	t.Helper()
	skip.Program(t, "openstackclient", "python3-openstackclient", "openstack")
}

func kubernetes(t *testing.T) kube.Binaries {
	t.Helper()
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr))
	if err != nil {
		t.Fatal(err)
	}
	return binaries
}

// clusterOptions builds the programs of a cluster with a controller manager.
func clusterOptions(t *testing.T) sandbox.Options {
	t.Helper()
	binaries := kubernetes(t)
	controller, err := sandbox.BuildController(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return sandbox.Options{Binaries: binaries, Controller: controller, NodeGrace: patience}
}

// preludeOf returns the command after which a shell uses a cluster and its cloud.
func preludeOf(w *testcluster.World, binaries kube.Binaries) string {
	return "export KUBECONFIG='" + w.Kubeconfig() + "' OS_CLIENT_CONFIG_FILE='" + w.CloudsYAMLPath() + "' OS_CLOUD=" + w.CloudName() +
		" PATH='" + filepath.Dir(binaries[kube.Kubectl]) + "':$PATH"
}

// newCluster starts two nodes and the controller manager. It returns the prelude of a shell that uses them.
func newCluster(t *testing.T) (w *testcluster.World, prelude string) {
	t.Helper()
	options := clusterOptions(t)
	w = testcluster.New(t, guide.Root, options)
	w.Lead()
	w.JoinAll(1, 2)
	w.Settled(patience)
	w.Untainted("node-1", "node-2")
	return w, preludeOf(w, options.Binaries)
}

// start runs a program until the test ends, and shows its log if the test fails.
func start(t *testing.T, spec kube.ProcessSpec) {
	t.Helper()
	spec.LogFile = filepath.Join(t.TempDir(), "log")
	process, err := kube.StartProcess(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			t.Logf("%s:\n%s", spec.Name, process.LogTail(30))
		}
	})
}

// An example that no command names would be applied by no test.
func TestExamples_AllApplied(t *testing.T) {
	for folder, page := range map[string]string{"services": servicesPage, "volumes": volumesPage} {
		var commands strings.Builder
		commands.WriteString(sections(t, backupsPage)[backupExample])
		for _, section := range sections(t, page) {
			commands.WriteString(section)
		}
		files, err := os.ReadDir(filepath.Join(guide.Root, "examples", folder))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if name := "examples/" + folder + "/" + file.Name(); !strings.Contains(commands.String(), name) {
				t.Errorf("no command of %s applies %s", page, name)
			}
		}
	}
}
