//go:build linux

package distributions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"

	"underlay/hack/oci"
	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
)

// account is where every Pod has what it needs to talk to the API server as its ServiceAccount.
const account = "/var/run/secrets/kubernetes.io/serviceaccount/"

// container runs a workload's program as the kubelet would: with the files of our image and of the
// Pod's volumes and no others, as the Pod's user, with its environment. Its network is this machine's.
type container struct {
	*kube.Process
	root        string
	environment map[string]string
	command     []string
}

// run starts the container of a workload. added go to the end of its arguments, unless a shell reads them.
func (te *testbed) run(ctx context.Context, d *distribution, which workload, node string, added ...string) (*container, error) {
	root, err := os.MkdirTemp("", "pod-") // short: a socket's path has 108 bytes at most
	if err != nil {
		return nil, err
	}
	c := &container{root: root}
	if c.environment, err = d.environment(which, node); err != nil {
		return nil, err
	}
	image := te.images[strings.Contains(which.container.Image, controllerManager.image)]
	c.command = command(which, c.environment)
	if strings.HasSuffix(c.command[0], "sh") {
		if image, err = withShell(ctx, image, c.command[0]); err != nil {
			return nil, err
		}
	} else {
		c.command = append(c.command, added...)
	}
	if err := te.fill(ctx, d, which, root, image); err != nil {
		return nil, errors.Join(err, c.remove())
	}
	environment := []string{"KUBERNETES_SERVICE_HOST=" + te.facts["API_SERVER_HOST"], "KUBERNETES_SERVICE_PORT=" + te.facts["API_SERVER_PORT"]}
	for name, value := range c.environment {
		environment = append(environment, name+"="+value)
	}
	te.started++
	c.Process, err = kube.StartProcess(ctx, kube.ProcessSpec{
		Name: which.name, Path: c.command[0], Args: c.command[1:], Env: environment,
		LogFile:    filepath.Join(te.LogDir(), fmt.Sprintf("%d-%s.log", te.started, which.name)),
		Attributes: func(a *syscall.SysProcAttr) { confine(a, root, user(which, image)) },
	})
	if err != nil {
		return nil, errors.Join(err, c.remove())
	}
	return c, nil
}

func (c *container) remove() error { return os.RemoveAll(c.root) }

// user is the Pod's, or else the image's.
func user(w workload, image oci.Image) int {
	if s := w.container.SecurityContext; s != nil && s.RunAsUser != nil {
		return int(*s.RunAsUser)
	}
	if s := w.pod.SecurityContext; s != nil && s.RunAsUser != nil {
		return int(*s.RunAsUser)
	}
	uid, _, _ := strings.Cut(image.User, ":")
	number, _ := strconv.Atoi(cmp.Or(uid, "0"))
	return number
}

// confine gives a process a root folder and a user. Who is not root itself needs a user namespace for that.
func confine(a *syscall.SysProcAttr, root string, uid int) {
	a.Chroot = root
	if os.Getuid() == 0 {
		a.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)}
		return
	}
	a.Cloneflags |= syscall.CLONE_NEWUSER
	a.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: os.Getuid(), Size: 1}}
	a.GidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: os.Getgid(), Size: 1}}
}

// withShell is an image for Pods that start the program by a shell, as docs/reference/distributions.md
// has it made from the one that the cluster has: with its shell, its path of the program and its place of authorities.
func withShell(ctx context.Context, image oci.Image, shell string) (oci.Image, error) {
	files := []oci.File{{Path: "/usr/bin/openstack-cloud-controller-manager", Source: image.Files[0].Source, Mode: 0o755}, {Path: shell, Source: shell, Mode: 0o755}}
	libraries, err := exec.CommandContext(ctx, "ldd", shell).Output()
	if err != nil {
		return image, fmt.Errorf("list the libraries of %s: %w", shell, err)
	}
	for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
		files = append(files, oci.File{Path: library, Source: library, Mode: 0o755})
	}
	image.Files = files
	return image, nil
}

// fill makes the container's files.
func (te *testbed) fill(ctx context.Context, d *distribution, which workload, root string, image oci.Image) error {
	if err := os.Chmod(root, 0o755); err != nil {
		return err
	}
	if err := image.Unpack(root); err != nil {
		return err
	}
	files, err := d.files(which)
	if err != nil {
		return err
	}
	files["/etc/hosts"] = file{text: "127.0.0.1 localhost\n"}
	if mounted, found := files["/etc/ssl/certs/ca-certificates.crt"]; !found || mounted.text == "" {
		files["/etc/ssl/certs/ca-certificates.crt"] = file{text: d.publicAuthorities()}
	}
	if strings.HasSuffix(command(which, nil)[0], "sh") { // where that distribution's images have them
		delete(files, "/etc/ssl/certs/ca-certificates.crt")
	}
	if mount := which.pod.AutomountServiceAccountToken; mount == nil || *mount {
		who := which.namespace + "/" + cmp.Or(which.pod.ServiceAccountName, "default")
		files[account+"token"] = file{text: "${TOKEN " + who + "}"}
		files[account+"ca.crt"] = file{text: "${API_SERVER_CA}"}
		files[account+"namespace"] = file{text: which.namespace}
	}
	for name, f := range files {
		target := filepath.Join(root, name)
		if strings.HasSuffix(name, "/") {
			if err := errors.Join(os.MkdirAll(target, 0o755), os.Chmod(target, 0o777)); err != nil { // an emptyDir is everybody's
				return err
			}
			continue
		}
		text, err := te.expand(ctx, f.text)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", which, name, err)
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(target), 0o755), os.WriteFile(target, []byte(text), 0o644)); err != nil {
			return err
		}
	}
	return nil
}

// placeholder is what stands in testdata for something of this cloud and this cluster.
var placeholder = regexp.MustCompile(`\$\{([A-Z_0-9]+)(?: ([^}]+))?\}`)

// expand fills in the placeholders of a text.
func (te *testbed) expand(ctx context.Context, text string) (string, error) {
	var problems []error
	text = placeholder.ReplaceAllStringFunc(text, func(found string) string {
		parts := placeholder.FindStringSubmatch(found)
		value, err := te.value(ctx, parts[1], parts[2])
		problems = append(problems, err)
		return value
	})
	return text, errors.Join(problems...)
}

func (te *testbed) value(ctx context.Context, name, argument string) (string, error) {
	switch name {
	case "TOKEN":
		namespace, serviceAccount, _ := strings.Cut(argument, "/")
		var token *authenticationv1.TokenRequest
		// A controller creates the account "default" some time after its namespace.
		err := retry.OnError(wait.Backoff{Duration: 100 * time.Millisecond, Steps: 600}, apierrors.IsNotFound, func() (err error) {
			token, err = te.Client.CoreV1().ServiceAccounts(namespace).CreateToken(ctx, serviceAccount, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
			return err
		})
		if err != nil {
			return "", fmt.Errorf("make a token of %s: %w", argument, err)
		}
		return token.Status.Token, nil
	case "KUBECONFIG":
		path, err := te.ControlPlane().KubeconfigFor(argument)
		if err != nil {
			return "", err
		}
		content, err := os.ReadFile(path)
		return string(content), err
	}
	value, found := te.facts[name]
	if !found {
		return "", fmt.Errorf("nothing is known of ${%s}", name)
	}
	return value, nil
}

// ours are the images that replace those of the distributions, as they are published: true is the controller manager's.
func ours(t *testing.T, folder string) map[bool]oci.Image {
	t.Helper()
	skip.Lacking(t, "apt", oci.DebianLacks("")...)
	debian, err := oci.FetchDebian(t.Context(), "", runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	driver, err := debian.Driver("", filepath.Join(folder, oci.DriverName))
	if err != nil {
		t.Fatal(err)
	}
	return map[bool]oci.Image{true: oci.Controller("", filepath.Join(folder, oci.ControllerName), runtime.GOARCH), false: driver}
}
