//go:build linux

// Package barepod runs the containers of a Pod without a kubelet: each with its arguments and its environment, in a
// root folder that has only the programs and the Pod's volumes. They share that folder, and this machine's network.
package barepod

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	kube "underlay/sandbox/kubernetes"
)

// Host is a cluster that runs Pods.
type Host struct {
	Plane  *kube.ControlPlane
	Client kubernetes.Interface
	// Programs has the path of a static binary for the name of each container that is to run.
	Programs map[string]string
}

// Pod is a running Pod. It ends with its test.
type Pod struct {
	// Root is the folder that the containers see as /.
	Root string

	t         *testing.T
	host      Host
	namespace string
	spec      v1.PodSpec
	processes []*kube.Process
}

// Start runs a Pod that the API server would admit.
func (h Host) Start(t *testing.T, namespace string, spec v1.PodSpec) *Pod {
	t.Helper()
	admitted, err := h.Client.CoreV1().Pods(namespace).Create(t.Context(), &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "bare"}, Spec: spec},
		metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if err != nil {
		t.Fatal(err)
	}
	root, err := os.MkdirTemp("", "pod-") //nolint:usetesting // short: a socket's path has 108 bytes at most
	if err != nil {
		t.Fatal(err)
	}
	p := &Pod{Root: root, t: t, host: h, namespace: namespace, spec: admitted.Spec}
	logs := t.TempDir()
	t.Cleanup(p.end)
	p.Refresh()
	for _, c := range p.spec.Containers {
		if h.Programs[c.Name] != "" {
			p.run(c, filepath.Join(logs, c.Name))
		}
	}
	return p
}

// Log returns what all containers have written.
func (p *Pod) Log() string {
	var all strings.Builder
	for _, process := range p.processes {
		all.WriteString(process.LogTail(100_000) + "\n")
	}
	return all.String()
}

func (p *Pod) end() {
	for _, process := range slices.Backward(p.processes) {
		if !process.Running() {
			p.t.Errorf("%s has ended by itself", process.Spec.Name)
		}
		if err := process.Stop(30 * time.Second); err != nil {
			p.t.Error(err)
		}
		if p.t.Failed() {
			p.t.Logf("%s:\n%s", process.Spec.Name, process.LogTail(30))
		}
	}
	p.must(os.RemoveAll(p.Root))
}

func (p *Pod) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *Pod) run(c v1.Container, log string) {
	p.t.Helper()
	program := "/" + c.Name // the entry point of a sidecar's image
	if len(c.Command) > 0 {
		program = c.Command[0]
	}
	binary, err := os.ReadFile(p.host.Programs[c.Name])
	p.must(err)
	p.write(program, binary)
	server, err := url.Parse(p.host.Plane.URL())
	p.must(err)
	env := []string{"KUBERNETES_SERVICE_HOST=" + server.Hostname(), "KUBERNETES_SERVICE_PORT=" + server.Port(), "KUBECONFIG="}
	args := slices.Clone(c.Args)
	for _, variable := range c.Env {
		env = append(env, variable.Name+"="+variable.Value)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$("+variable.Name+")", variable.Value)
		}
	}
	process, err := kube.StartProcess(p.t.Context(), kube.ProcessSpec{
		Name: c.Name, Path: program, Args: append(args, p.ownPorts(c.Name)...), Env: env, LogFile: log, Attributes: p.confine,
	})
	p.must(err)
	p.processes = append(p.processes, process)
}

// ownPorts returns the arguments that keep a program on free ports of loopback.
func (p *Pod) ownPorts(container string) []string {
	p.t.Helper()
	ports, err := kube.FreePorts(p.t.Context(), 2)
	p.must(err)
	return map[string][]string{
		"openstack-cloud-controller-manager": {
			"--bind-address=127.0.0.1", fmt.Sprintf("--secure-port=%d", ports[0]), fmt.Sprintf("--cloud-check-bind-address=127.0.0.1:%d", ports[1]),
		},
		"cinder-csi-plugin": {fmt.Sprintf("--http-endpoint=127.0.0.1:%d", ports[0])},
	}[container]
}

// confine changes the root folder. Who is not root needs a user namespace for that.
func (p *Pod) confine(a *syscall.SysProcAttr) {
	a.Chroot = p.Root
	if os.Getuid() != 0 {
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
}

// Refresh writes the volumes again, with new tokens.
func (p *Pod) Refresh() {
	p.t.Helper()
	for _, volume := range p.spec.Volumes {
		files := p.files(volume)
		for _, c := range p.spec.Containers {
			for _, mount := range c.VolumeMounts {
				if mount.Name != volume.Name {
					continue
				}
				p.must(os.MkdirAll(filepath.Join(p.Root, mount.MountPath), 0o755))
				for name, content := range files {
					p.write(filepath.Join(mount.MountPath, name), content)
				}
			}
		}
	}
}

// write replaces a file in one step.
func (p *Pod) write(inside string, content []byte) {
	p.t.Helper()
	path := filepath.Join(p.Root, inside)
	syscall.ForkLock.RLock() // a child that inherits the open file would keep it from being executed
	defer syscall.ForkLock.RUnlock()
	p.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path+".new", content, 0o755), os.Rename(path+".new", path)))
}

// files returns those of a Secret or of a projected volume. Any other volume is empty.
func (p *Pod) files(volume v1.Volume) map[string][]byte {
	p.t.Helper()
	files := map[string][]byte{}
	switch {
	case volume.Secret != nil:
		secret, err := p.host.Client.CoreV1().Secrets(p.namespace).Get(p.t.Context(), volume.Secret.SecretName, metav1.GetOptions{})
		p.must(err)
		if len(volume.Secret.Items) == 0 {
			return secret.Data
		}
		for _, item := range volume.Secret.Items {
			files[item.Path] = secret.Data[item.Key]
		}
	case volume.Projected != nil:
		for _, source := range volume.Projected.Sources {
			switch token := source.ServiceAccountToken; {
			case token != nil:
				files[token.Path] = []byte(p.host.Token(p.t, p.namespace, cmp.Or(p.spec.ServiceAccountName, "default"), token.Audience))
			case source.ConfigMap != nil: // this and the next are those that admission adds for the API server
				authority, err := os.ReadFile(p.host.Plane.CertificateAuthority())
				p.must(err)
				files["ca.crt"] = authority
			case source.DownwardAPI != nil:
				files["namespace"] = []byte(p.namespace)
			}
		}
	}
	return files
}

// Token returns a new token of a ServiceAccount. Without an audience it is for the API server.
func (h Host) Token(t *testing.T, namespace, account, audience string) string {
	t.Helper()
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: strings.Fields(audience)}}
	issued, err := h.Client.CoreV1().ServiceAccounts(namespace).CreateToken(t.Context(), account, request, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return issued.Status.Token
}
