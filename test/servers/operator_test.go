//go:build linux

package servers_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"underlay/test/internal/packets"
)

var hold = flag.Duration("hold", 0, "how long to keep the cluster after a failure, to look at it")

// patience bounds one command, and one wait.
const patience = 25 * time.Minute

// operator works in a copy of examples/terraform, on the computer outside, which reaches nothing but the cloud.
type operator struct {
	t       *testing.T
	dir     string
	env     []string
	outside packets.Host
	began   time.Time
}

func newOperator(t *testing.T, built programs, project string) *operator {
	t.Helper()
	home := t.TempDir()
	o := &operator{t: t, dir: filepath.Join(home, "examples/terraform"), outside: packets.NewHost(t, "outside", packets.Outside), began: time.Now()}
	must(t, os.CopyFS(filepath.Join(home, "charts"), os.DirFS(top+"/charts")))
	must(t, os.CopyFS(filepath.Join(home, "testdata"), os.DirFS("testdata")))
	copyExample(t, o.dir)
	bin := filepath.Join(home, "bin")
	must(t, os.Mkdir(bin, 0o755))
	for _, name := range []string{"underlay", "tofu", "helm", "kubectl"} {
		must(t, os.Symlink(built[name], filepath.Join(bin, name)))
	}
	o.env = []string{
		"HOME=" + home, "PATH=" + bin + ":/usr/bin:/bin",
		"OS_AUTH_URL=" + outward(os.Getenv("OS_AUTH_URL")), "OS_PROJECT_NAME=" + project,
		"TF_CLI_CONFIG_FILE=" + mirrorProvider(t, built["provider"]), "TF_CLI_ARGS=-no-color", "TF_INPUT=0",
		"TF_CLI_ARGS_apply=-auto-approve", "TF_CLI_ARGS_destroy=-auto-approve",
	}
	for _, name := range []string{"OS_USERNAME", "OS_PASSWORD", "OS_USER_DOMAIN_NAME", "OS_PROJECT_DOMAIN_NAME", "OS_REGION_NAME"} {
		o.env = append(o.env, name+"="+os.Getenv(name))
	}
	o.sh(`mkdir ~/.ssh && ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519`)
	return o
}

// copyExample leaves out what a run in the source tree has written: its state may name a real cluster.
func copyExample(t *testing.T, dir string) {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o755))
	cp := exec.CommandContext(t.Context(), "sh", "-c", `cp *.tf *.tf.json *.sh kubeadm.yaml "$0"`, dir)
	cp.Dir = top + "/examples/terraform"
	run(t, cp)
}

// try runs lines of the shell, and copies their output to show.
func (o *operator) try(lines string, show io.Writer) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, "bash", "-ec", lines)
	cmd.Dir = o.dir
	cmd.Env = o.env
	cmd.Stdout = io.MultiWriter(&out, show)
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := o.outside.Within(cmd.Start); err != nil {
		return "", err
	}
	err := cmd.Wait()
	return out.String(), err
}

// sh runs lines that must succeed, and shows them with their output.
func (o *operator) sh(lines string) string {
	o.t.Helper()
	o.log("$ " + lines)
	out, err := o.try(lines, o.t.Output())
	must(o.t, err)
	return out
}

// until repeats lines until they succeed, and returns their output.
func (o *operator) until(what, lines string) string {
	o.t.Helper()
	o.log("waiting until " + what)
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Second) {
		out, err := o.try(lines, io.Discard)
		if err == nil {
			return strings.TrimSpace(out)
		}
		if time.Now().After(deadline) {
			o.t.Fatalf("waited %s until %s: %v\n%s", patience, what, err, out)
		}
	}
}

func (o *operator) log(what string) {
	fmt.Fprintf(o.t.Output(), "[%s] %s\n", time.Since(o.began).Round(time.Second), what)
}

// onControlPlane returns the line that runs a command there, as root.
func onControlPlane(command string) string {
	return `ssh -i ~/.ssh/id_ed25519 -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error ` +
		`"debian@$(tofu output -raw control_plane)" sudo ` + command
}

// afterFailure shows the state of the cluster, and destroys what there is of it.
func (o *operator) afterFailure(destroy string) {
	if !o.t.Failed() {
		return
	}
	o.try("export KUBECONFIG=kubeconfig; kubectl --request-timeout=1m get nodes,pods -A -o wide; underlay explain", o.t.Output())
	if *hold > 0 {
		file := filepath.Join(o.dir, "shell")
		script := fmt.Sprintf("cd %s && exec nsenter --net=/proc/$(cat %s/outside)/ns/net env -i '%s' bash \"$@\"\n",
			o.dir, os.Getenv(packets.Namespaces), strings.Join(o.env, "' '"))
		must(o.t, os.WriteFile(file, []byte(script), 0o600))
		o.log("the cluster stays until " + file + " is removed, at most " + hold.String() + "; sh runs that file for the operator's shell")
		for deadline := time.Now().Add(*hold); exists(file) && time.Now().Before(deadline); {
			time.Sleep(time.Second)
		}
	}
	o.try(destroy, o.t.Output())
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
