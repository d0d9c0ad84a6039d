package locate_test

import (
	"errors"
	"io/fs"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/cli/locate"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

var (
	inSecret = v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "conf"}}
	onNodes  = v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: "/etc/kubernetes"}}
)

func meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "kube-system", Name: name}
}

func podOf(program string, source v1.VolumeSource, args ...string) v1.PodSpec {
	return v1.PodSpec{Volumes: []v1.Volume{{Name: "c", VolumeSource: source}}, Containers: []v1.Container{{
		Name: "it", Image: "example.org/it", Command: append([]string{"/bin/" + program, "--cloud-config=/etc/config/cloud.conf"}, args...),
		VolumeMounts: []v1.VolumeMount{{Name: "c", MountPath: "/etc/config"}},
	}}}
}

func managerPod(source v1.VolumeSource, args ...string) v1.PodSpec {
	return podOf("openstack-cloud-controller-manager", source, append(args, "--cluster-name=blue", "--cluster-cidr=10.244.0.0/16")...)
}

func deployment(name string, pod v1.PodSpec) runtime.Object {
	return &appsv1.Deployment{ObjectMeta: meta(name), Spec: appsv1.DeploymentSpec{Template: v1.PodTemplateSpec{Spec: pod}}}
}

// secret has a cloud.conf, and more names with their contents.
func secret(conf string, more ...string) runtime.Object {
	s := &v1.Secret{ObjectMeta: meta("conf"), Data: map[string][]byte{"cloud.conf": []byte(conf)}}
	for i := 0; i < len(more); i += 2 {
		s.Data[more[i]] = []byte(more[i+1])
	}
	return s
}

func machine(stdin string, variables, files map[string]string) locate.Machine {
	return locate.Machine{Stdin: strings.NewReader(stdin), Hostname: "cp-1.example.org", Env: config.Env{
		CloudsDirs: []string{"/home"},
		LookupEnv:  func(name string) (string, bool) { return variables[name], variables[name] != "" },
		ReadFile: func(path string) ([]byte, error) {
			if content, has := files[path]; has {
				return []byte(content), nil
			}
			return nil, fs.ErrNotExist
		},
	}}
}

func TestFind_Sources(t *testing.T) {
	cloud := simulator.New(simulator.Options{})
	server := httptest.NewServer(cloud)
	defer server.Close()
	conf, clouds := cloud.CloudConf(server.URL), cloud.CloudsYAML(server.URL)
	files := map[string]string{"/home/clouds.yaml": clouds, "/etc/machine-id": "abc\n", "/etc/kubernetes/cloud.conf": conf}
	type objects = []runtime.Object
	manager, driver := deployment("ccm", managerPod(inSecret)), deployment("csi", podOf("cinder-csi-plugin", inSecret))
	static := &v1.Pod{ObjectMeta: meta("ccm-cp-1"), Spec: managerPod(onNodes)}
	static.Spec.NodeName, static.Annotations = "cp-1", map[string]string{"kubernetes.io/config.mirror": "x"}
	node := func(id string) runtime.Object {
		return &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "cp-1"}, Status: v1.NodeStatus{NodeInfo: v1.NodeSystemInfo{MachineID: id}}}
	}
	osCloud, wrong := map[string]string{"OS_CLOUD": "simulator"}, strings.Replace(conf, "simulated", "wrong", 1)
	for name, c := range map[string]struct {
		objects   objects
		flags     locate.Flags
		env       map[string]string
		stdin     string
		forbidden string
		// want is a part of the sources and the reasons, or of the error.
		want string
	}{
		"Deployment before OS_CLOUD": {objects: objects{manager, secret(conf)}, env: osCloud,
			want: "Using context c; cloud.conf from Secret kube-system/conf; cluster name blue and CIDR 10.244.0.0/16 from Deployment kube-system/ccm."},
		"flags win": {objects: objects{manager, secret(wrong)}, stdin: conf,
			flags: locate.Flags{CloudConfig: "-", ClusterName: "red", ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}},
			want:  "standard input; cluster name red and CIDR 10.1.0.0/16 from the flags"},
		"--os-cloud wins":    {objects: objects{manager, secret(wrong)}, flags: locate.Flags{OSCloud: "simulator"}, want: "conf with credentials from --os-cloud simulator"},
		"unknown cloud":      {flags: locate.Flags{OSCloud: "other"}, want: "the file has simulator"},
		"clouds.yaml in Pod": {objects: objects{manager, secret("[Global]\nuse-clouds=true\nclouds-file=/etc/config/c.yaml\ncloud=simulator\n", "c.yaml", clouds)}, want: "Secret kube-system/conf;"},
		"static Pod":         {objects: objects{static, node("other")}, env: osCloud, want: "OS_CLOUD=simulator and default settings (cloud.conf is on the nodes"},
		"on its node":        {objects: objects{static, node("abc")}, want: "from /etc/kubernetes/cloud.conf on the nodes; cluster name blue and CIDR 10.244.0.0/16 from static Pod"},
		"driver stands in":   {objects: objects{static, driver, secret(conf)}, want: "Secret kube-system/conf of the CSI driver"},
		"driver for volumes": {objects: objects{driver, secret(conf)}, env: osCloud, want: "for volumes, cloud.conf from Secret kube-system/conf"},
		"nothing":            {want: "no controller manager is running in this cluster\npass a copy"},
		"no Secret":          {objects: objects{manager}, want: "there is no cloud.conf in Secret kube-system/conf"},
		"Secret forbidden":   {objects: objects{manager}, forbidden: "secrets", env: osCloud, want: "(read Secret kube-system/conf: forbidden); cluster name blue"},
		"list forbidden":     {forbidden: "deployments", env: osCloud, want: "list Deployments: forbidden"},
		"broken file":        {objects: objects{manager, secret("[Global]\n")}, env: osCloud, want: "correct it there"},
		"clouds.yaml":        {flags: locate.Flags{CloudConfig: "-"}, stdin: clouds, want: "this is a clouds.yaml"},
		"only flags":         {objects: objects{manager, secret(conf)}, env: osCloud, flags: locate.Flags{Only: true}, want: "specify the cloud.conf"},
		"several":            {objects: objects{manager, deployment("two", managerPod(inSecret)), secret(conf)}, want: "ignoring kube-system/two (select one with"},
		"no such one":        {objects: objects{manager}, flags: locate.Flags{Manager: "x"}, want: "only kube-system/ccm"},
		"wrong password":     {objects: objects{manager, secret(wrong)}, want: "wrong, expired or deleted"},
		"controllers off": {objects: objects{deployment("ccm", managerPod(inSecret, "--controllers=cloud-node")), secret(conf)},
			want: "routes: --controllers=cloud-node, Services: --controllers=cloud-node"},
		"overlay": {objects: objects{deployment("ccm", managerPod(inSecret, "--allocate-node-cidrs", "--configure-cloud-routes")), secret(conf)},
			want: "routes: with --allocate-node-cidrs"},
	} {
		t.Run(name, func(t *testing.T) {
			client := kubetest.NewAPI(c.objects...)
			client.PrependReactor("*", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
				return a.GetResource().Resource == c.forbidden, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("no"))
			})
			var got string
			s, err := locate.Find(t.Context(), client, c.flags, machine(c.stdin, c.env, files))
			if err == nil {
				got, err = s.Sources("c")+" routes: "+s.RoutesOff+", Services: "+s.ServicesOff, s.Cloud.Explain(s.Cloud.Client.Check(t.Context()))
			}
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q in it", got, c.want)
			}
		})
	}
}

func TestSetup_ExpectsRoutes(t *testing.T) {
	cloud := simulator.New(simulator.Options{})
	conf, _, _ := strings.Cut(cloud.CloudConf("http://keystone.example"), "[Route]")
	files := map[string]string{"/home/clouds.yaml": cloud.CloudsYAML("http://keystone.example")}
	const program = "openstack-cloud-controller-manager"
	type objects = []runtime.Object
	for name, c := range map[string]struct {
		objects objects
		flags   locate.Flags
		want    bool
	}{
		"section and CIDR":             {objects: objects{deployment("ccm", managerPod(inSecret))}, want: true},
		"the empty section of a chart": {objects: objects{deployment("ccm", podOf(program, inSecret))}},
		"an overlay":                   {objects: objects{deployment("ccm", managerPod(inSecret, "--allocate-node-cidrs"))}},
		"a CIDR that cannot be read":   {objects: objects{deployment("ccm", podOf(program, inSecret, "--cluster-cidr=$(CIDR)"))}, want: true},
		"no controller manager":        {flags: locate.Flags{CloudConfig: "-"}, want: true},
		"cloud.conf on the nodes":      {objects: objects{deployment("ccm", managerPod(onNodes))}},
	} {
		t.Run(name, func(t *testing.T) {
			client := kubetest.NewAPI(append(c.objects, secret(conf+"[Route]\n"))...)
			s, err := locate.Find(t.Context(), client, c.flags, machine(conf+"[Route]\n", map[string]string{"OS_CLOUD": "simulator"}, files))
			if err != nil {
				t.Fatal(err)
			}
			if got := s.ExpectsRoutes(); got != c.want || s.RoutesUnknown() != (s.Cloud.Assumed != "") {
				t.Errorf("got %v, with routes off by %q", got, s.RoutesOff)
			}
		})
	}
}
