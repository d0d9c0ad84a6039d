package kubernetes

import (
	_ "embed" // the build module
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Versions of what Build makes. The build module pins the same ones.
const (
	KubernetesVersion = "v1.37.3"
	EtcdVersion       = "v3.7.5"
)

// ControlPlane programs, by the names that Build and Binaries use.
const (
	Etcd              = "etcd"
	APIServer         = "kube-apiserver"
	ControllerManager = "kube-controller-manager"
	Kubectl           = "kubectl"
	Scheduler         = "kube-scheduler"
	Kubelet           = "kubelet"
	Proxy             = "kube-proxy"
	Kubeadm           = "kubeadm"
	// NodeIPAM is the one controller of ControllerManager without which nodes get no pod
	// CIDRs. It is built minutes sooner.
	NodeIPAM = "node-ipam"
)

// Programs of Kubernetes' own tests.
const (
	// E2E has the end-to-end cases for storage drivers and networking.
	E2E = "e2e"
	// Agnhost runs in their pods.
	Agnhost = "agnhost"
)

// DefaultPrograms is what Build makes when nothing else is asked for: all that
// Start needs, and kubectl for the user.
var DefaultPrograms = []string{Etcd, APIServer, ControllerManager, Kubectl}

// AwaitDefinitions are the arguments with which kubectl waits until all custom resource definitions are served. It first waits
// for their names, because kubectl fails on a definition that has no conditions yet.
var AwaitDefinitions = []string{
	"wait", "crd", "--all", "--for=jsonpath={.status.acceptedNames.listKind}", "--for=condition=Established", "--timeout=5m",
}

// DemoPrograms are the fewest with which Start works.
var DemoPrograms = []string{Etcd, APIServer, NodeIPAM}

// module is a Go module that exists only to build upstream programs at pinned versions.
type module struct {
	name, version string
	// mod and sum are the content of go.mod and go.sum.
	mod, sum []byte
	// ldflags stamps the version where the programs report it.
	ldflags string
}

// program is one main package of a module.
type program struct {
	name, pkg string
	module    *module
	// source is the main file of a package that the build module itself has.
	source []byte
}

// majorVersion is the end of an import path that go build leaves out of a binary's name.
var majorVersion = regexp.MustCompile(`/v\d+$`)

// output is the name that go build gives the binary.
func (p program) output() string { return path.Base(majorVersion.ReplaceAllString(p.pkg, "")) }

var (
	//go:embed build/kubernetes.mod
	kubernetesMod []byte
	//go:embed build/kubernetes.sum
	kubernetesSum []byte
	//go:embed build/nodeipam.go.txt
	nodeIPAMSource []byte
	//go:embed build/e2e.go.txt
	e2eSource []byte
)

// kubernetesModule has etcd too, in the version that Kubernetes requires, so that both share their
// compiled dependencies.
var kubernetesModule = &module{
	name: "kubernetes", version: KubernetesVersion, mod: kubernetesMod, sum: kubernetesSum,
	ldflags: "-s -w " + kubernetesStamp(KubernetesVersion),
}

var programs = []program{
	{name: Etcd, pkg: "go.etcd.io/etcd/server/v3", module: kubernetesModule},
	{name: APIServer, pkg: "k8s.io/kubernetes/cmd/kube-apiserver", module: kubernetesModule},
	{name: ControllerManager, pkg: "k8s.io/kubernetes/cmd/kube-controller-manager", module: kubernetesModule},
	{name: Kubectl, pkg: "k8s.io/kubernetes/cmd/kubectl", module: kubernetesModule},
	{name: Scheduler, pkg: "k8s.io/kubernetes/cmd/kube-scheduler", module: kubernetesModule},
	{name: Kubelet, pkg: "k8s.io/kubernetes/cmd/kubelet", module: kubernetesModule},
	{name: Proxy, pkg: "k8s.io/kubernetes/cmd/kube-proxy", module: kubernetesModule},
	{name: Kubeadm, pkg: "k8s.io/kubernetes/cmd/kubeadm", module: kubernetesModule},
	{name: NodeIPAM, pkg: "kubernetes/nodeipam", module: kubernetesModule, source: nodeIPAMSource},
	{name: E2E, pkg: "kubernetes/e2e", module: kubernetesModule, source: e2eSource},
	{name: Agnhost, pkg: "k8s.io/kubernetes/test/images/agnhost", module: kubernetesModule},
}

func lookup(names []string) ([]program, error) {
	if len(names) == 0 {
		names = DefaultPrograms
	}
	found := make([]program, 0, len(names))
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		at := slices.IndexFunc(programs, func(p program) bool { return p.name == name })
		if at < 0 {
			return nil, fmt.Errorf("build %s: no such program", name)
		}
		found = append(found, programs[at])
	}
	return found, nil
}

// kubernetesStamp are the linker flags without which the programs call
// themselves v0.0.0-master and refuse to compare their minor versions
// (k8s.io/component-base/version/base.go).
func kubernetesStamp(version string) string {
	parts := strings.SplitN(strings.TrimPrefix(version, "v"), ".", 3)
	values := []string{"gitVersion=" + version, "gitMajor=" + parts[0], "gitMinor=" + parts[1], "gitTreeState=clean"}
	var flags []string
	for _, value := range values {
		for _, pkg := range []string{"k8s.io/client-go/pkg/version", "k8s.io/component-base/version"} {
			flags = append(flags, "-X "+pkg+"."+value)
		}
	}
	return strings.Join(flags, " ")
}
