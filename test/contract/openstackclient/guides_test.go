package openstackclient_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/cli/explain"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/guide"
)

// shell runs a block of a guide, with the manifests in its folder and the nodes' security group for GROUP.
func (l *commandLine) shell(t *testing.T, block string) string {
	t.Helper()
	manifests, err := filepath.Abs(filepath.Join(guide.Root, "manifests"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(manifests, filepath.Join(l.dir, "manifests")); err != nil && !os.IsExist(err) {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(block, "GROUP", "nodes"))
	command.Dir, command.Env = l.dir, l.environment("lab")
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", block, err, out)
	}
	return string(out)
}

// Every credential of the guides works on a cloud with the policies of 2024.2 and with path prefixes.
func TestGuides_Credentials(t *testing.T) {
	needClient(t)
	const create = "openstack application credential create"
	const credentials = "create-a-credential.md"
	first := guide.Block(t, credentials, "Create an application credential", create)
	writeRules, _, _ := strings.Cut(first, "\n")
	rotate := writeRules + "\n" + guide.Block(t, "rotate-credentials.md", "Rotate credentials", create)
	withTLS := strings.Replace(first, " > rules.json", " manifests/examples/access-rules-tls.json > rules.json", 1)
	for name, c := range map[string]struct {
		commands     string
		uses         string
		serviceTypes map[string]string
	}{
		"deploy": {commands: first, uses: "nodes balancers volumes"},
		"deploy without rules": {
			guide.Block(t, credentials, "Access rules", "without-rules"), "nodes balancers certificates volumes",
			map[string]string{"compute": "", "load-balancer": "", "key-manager": "", "block-storage": "volume"},
		},
		"combined": {commands: withTLS, uses: "nodes balancers certificates volumes"},
		"volumes":  {guide.Block(t, credentials, "Use a separate credential for the CSI driver", create), "volumes", map[string]string{"block-storage": "volumev3"}},
		"rotate":   {commands: rotate, uses: "nodes balancers volumes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newCommandLineOn(t, simulator.Options{LegacyPolicy: true, Mounted: true, ServiceTypes: c.serviceTypes})
			created := decode[struct{ ID, Secret string }](t, w.shell(t, strings.TrimSpace(c.commands)+" -f json"))
			account := config.Global{AuthURL: simulator.IdentityURL(w.url), ApplicationCredentialID: created.ID, ApplicationCredentialSecret: created.Secret}
			for _, use := range strings.Fields(c.uses) {
				if err := w.use(t.Context(), account, use); err != nil {
					t.Errorf("%s: %v", use, err)
				}
			}
		})
	}
}

// use makes a call of one of the product's features.
func (l *commandLine) use(ctx context.Context, account config.Global, feature string) error {
	client, err := openstack.New(account, session.Options{})
	if err != nil {
		return err
	}
	switch feature {
	case "nodes":
		_, err = client.Servers(ctx, 0)
	case "balancers":
		_, err = client.CreateLoadBalancer(ctx, tree.Balancer{Name: "web", VIP: tree.VIP{SubnetID: l.cloud.Nodes.SubnetIDs[0]}})
	case "certificates":
		_, err = client.StoreCertificate(ctx, tree.Certificate{Name: "web"}, []byte("p12"))
	case "volumes":
		var connection *session.Session
		if connection, err = session.New(account, session.Options{}); err == nil {
			err = storage.New(connection, storage.Options{}).Check(ctx)
		}
	}
	return err
}

// In a security group with only the rule for pods, each of the documented ways lets the first Service's load balancer in.
func TestGuides_FirstService(t *testing.T) {
	needClient(t)
	forPods, _, _ := strings.Cut(guide.Block(t, "route-pod-traffic.md", "Network requirements", "security group"), "\n")
	const access = guide.Root + "/docs/reference/load-balancer-access.md"
	_, managed, _ := strings.Cut(guide.Block(t, "deploy.md", "Create cloud.conf", "[LoadBalancer]"), "[LoadBalancer]")
	for provider, rules := range map[string]string{
		"amphora": guide.BlockOf(t, access, "Security group rules for NodePorts", "10.0.0.0/24"),
		"ovn":     guide.BlockOf(t, access, "Security group rules for NodePorts", "0.0.0.0/0"),
	} {
		t.Run(provider, func(t *testing.T) {
			t.Parallel()
			w := newCommandLine(t)
			w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
			w.shell(t, fmt.Sprintf("openstack security group create GROUP\n%s\nopenstack port set --no-security-group --security-group GROUP %s", forPods, w.first.PortIDs[0]))
			settings := "[LoadBalancer]\nlb-provider=" + provider

			if got := w.serve(t, "managed", 30010, settings+managed)(); got.State != explain.OK {
				t.Errorf("with the page's cloud.conf: got %+v", got)
			}
			groups := w.serve(t, "web", 30020, settings)
			if got := groups(); got.State != explain.Broken {
				t.Errorf("without rules: got %+v, want it broken", got)
			}
			w.shell(t, rules)
			if got := groups(); got.State != explain.OK {
				t.Errorf("with the page's rules: got %+v", got)
			}
		})
	}
}

// serve creates the load balancer of a Service with three ports on the nodes, from nodePort on: TCP, UDP and the health
// check. It returns a function that explains the Service's security groups.
func (l *commandLine) serve(t *testing.T, name string, nodePort int32, settings string) func() explain.Hop {
	t.Helper()
	node := kubetest.Node(l.first, "10.244.1.0/24")
	service := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, UID: types.UID(name)},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, IPFamilies: []v1.IPFamily{v1.IPv4Protocol}, SessionAffinity: v1.ServiceAffinityNone,
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyLocal, HealthCheckNodePort: nodePort + 2,
			Ports: []v1.ServicePort{{Name: "web", Protocol: v1.ProtocolTCP, Port: 80, NodePort: nodePort}, {Name: "dns", Protocol: v1.ProtocolUDP, Port: 53, NodePort: nodePort + 1}},
		},
	}
	pods := &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "default", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: name}},
		AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.244.1.5"}, NodeName: &node.Name}},
		Ports: []discoveryv1.EndpointPort{{Name: new("web"), Port: new(int32(80))}, {Name: new("dns"), Port: new(int32(53))}},
	}
	cluster := kubetest.NewAPI(node, service, pods, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: "cluster"}})
	cfg := cloudtest.Config(t, l.cloud, settings)
	controller := loadbalancer.New(cloudtest.Client(t, l.cloud, openstack.New, session.Options{}), cluster,
		func(context.Context) (string, error) { return "cluster", nil },
		func() []*v1.Node { return []*v1.Node{node} }, func() []*v1.Service { return []*v1.Service{service} },
		loadbalancer.Options{Config: cfg.LoadBalancer, ClusterName: "kubernetes"})
	if _, err := controller.EnsureLoadBalancer(t.Context(), "kubernetes", service, []*v1.Node{node}); err != nil {
		t.Fatal(err)
	}
	return func() explain.Hop {
		reader := explain.Reader{Kubernetes: cluster, Cloud: cloudtest.Client(t, l.cloud, openstack.New, session.Options{}), Config: cfg, ClusterName: "kubernetes"}
		chain, err := reader.Service(t.Context(), "default", name)
		if err != nil {
			t.Fatal(err)
		}
		return chain.Hops[slices.IndexFunc(chain.Hops, func(hop explain.Hop) bool { return hop.Hop == "security groups" })]
	}
}

// The guides' rules admit the nodes to each other: to all ports, or to those of Calico.
func TestGuides_RulesBetweenNodes(t *testing.T) {
	needClient(t)
	w := newCommandLine(t)
	w.shell(t, "openstack security group create GROUP\n"+guide.Block(t, "route-pod-traffic.md", "Network requirements", "security group")+
		guide.Block(t, "use-native-routing.md", "Security groups", "security group"))
	groups, err := cloudtest.Client(t, w.cloud, openstack.New, session.Options{}).SecurityGroups(t.Context(), "nodes")
	if err != nil || len(groups) != 1 {
		t.Fatalf("got %v, %v; want one group", groups, err)
	}
	var got []string
	for _, rule := range groups[0].Rules {
		if rule.Direction == "ingress" && rule.RemoteGroupID == groups[0].ID {
			got = append(got, fmt.Sprintf("%s:%d", rule.Protocol, rule.PortMin))
		}
	}
	slices.Sort(got)
	same(t, "rules for the group's own members", []string{":0", "tcp:179", "tcp:5473"}, got)
}
