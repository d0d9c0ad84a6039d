package manifests_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// cloudSetup is how a cloud is set up, as far as access rules notice.
type cloudSetup struct {
	// mounted: the services see the prefix of their URLs. scoped: those of Nova and Cinder end with the project.
	mounted, scoped bool
}

var cloudSetups = []cloudSetup{{}, {mounted: true}, {scoped: true}, {mounted: true, scoped: true}}

// setupFor returns one that needs the rule.
func setupFor(rule simulator.AccessRule) cloudSetup {
	return cloudSetup{scoped: strings.Contains(rule.Path, "v2.1/*/")}
}

// transport leads to the cloud by the URLs of this set-up.
func (s cloudSetup) transport(simulated *simulator.Cloud) http.RoundTripper {
	if s.scoped {
		return projectInURL{simulated.Transport(), simulated.ProjectID()}
	}
	return simulated.Transport()
}

// projectInURL makes the calls to Nova and Cinder as they are made where their URLs in the catalog end with the project.
type projectInURL struct {
	next    http.RoundTripper
	project string
}

// RoundTrip implements http.RoundTripper.
func (p projectInURL) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, root := range []string{"/compute/v2.1/", "/volume/v3/"} {
		if rest, found := strings.CutPrefix(r.URL.Path, root); found && rest != "" {
			r = r.Clone(r.Context())
			r.URL.Path = root + p.project + "/" + rest
		}
	}
	return p.next.RoundTrip(r)
}

// TestAccessRules_ControllerManager makes every call that the product can make, once,
// with an application credential that may do nothing but what
// examples/access-rules.json lists; and no rule is there in vain.
func TestAccessRules_ControllerManager(t *testing.T) {
	rules := readRules(t, "examples/access-rules.json")
	for _, on := range cloudSetups {
		for name, err := range failures(t, rules, on) {
			t.Errorf("%+v: %s: %v", on, name, err)
		}
	}
	for i, rule := range rules {
		without := slices.Delete(slices.Clone(rules), i, i+1)
		if len(failures(t, without, setupFor(rule))) == 0 {
			t.Errorf("%s %s is allowed and not needed", rule.Method, rule.Path)
		}
	}
}

// TestAccessRules_Certificates does the same for examples/access-rules-tls.json, but for the
// rules that Octavia needs: it has the calls of the product for certificates, and no rule in vain.
func TestAccessRules_Certificates(t *testing.T) {
	rules := slices.DeleteFunc(readRules(t, "examples/access-rules-tls.json"), func(rule simulator.AccessRule) bool { return strings.HasSuffix(rule.Path, "/acl") })
	refused := func(rules []simulator.AccessRule, on cloudSetup) (refused []string) {
		simulated := simulator.New(simulator.Options{Mounted: on.mounted})
		client := restricted(t, simulated, rules, on)
		for name, call := range methodCalls(client, reflect.TypeFor[cloudapi.Certificates]()) {
			if call(t.Context()) != nil {
				refused = append(refused, name)
			}
		}
		return refused
	}
	for _, on := range cloudSetups {
		if names := refused(rules, on); len(names) > 0 {
			t.Errorf("%+v: not allowed: %v", on, names)
		}
	}
	for i, rule := range rules {
		if len(refused(slices.Delete(slices.Clone(rules), i, i+1), cloudSetup{})) == 0 {
			t.Errorf("%s %s is allowed and not needed", rule.Method, rule.Path)
		}
	}
}

// The wildcards for prefixes and projects allow no other call, in any file, and Keystone can store every path.
func TestAccessRules_AllowNoOtherCalls(t *testing.T) {
	others := map[string][]string{
		"compute": {
			"POST /v2.1/servers", "DELETE /v2.1/servers/id", "POST /v2.1/servers/id/action", "GET /v2.1/servers/id/os-server-password",
			"GET /v2.1/project/servers/id/metadata", "GET /v2.1/os-hypervisors/id/servers", "GET /v2.1/os-keypairs",
		},
		"network": {
			"POST /v2.0/ports", "DELETE /v2.0/ports/id", "DELETE /v2.0/routers/id", "PUT /v2.0/routers/id/remove_router_interface",
			"PUT /v2.0/routers/id/tags", "DELETE /v2.0/routers/id/tags",
			"PUT /v2.0/networks/id", "DELETE /v2.0/floatingips/id/port_forwardings/id", "POST /v2.0/default-security-group-rules",
		},
		"load-balancer": {"PUT /v2.0/octavia/amphorae/id/failover", "POST /v2.0/lbaas/l7policies", "PUT /v2.0/lbaas/quotas/id"},
		"block-storage": {
			"POST /v3/project/manageable_volumes", "POST /v3/project/os-volume-transfer", "POST /v3/types", "GET /v3/group_types",
			"POST /v3/backups/id/action", "GET /v3/project/backups/id/export_record", "POST /v3/snapshots/id/action", "PUT /v3/volumes/id",
		},
		"key-manager": {"PUT /v1/secrets/id", "GET /v1/containers", "DELETE /v1/containers/id/secrets", "DELETE /v1/secrets/id/acl"},
	}
	const storedPath = 128 // keystone/application_credential/backends/sql.py, AccessRuleModel
	for _, file := range []string{"access-rules.json", "access-rules-tls.json", "access-rules-csi.json", "access-rules-csi-encryption.json"} {
		for _, rule := range readRules(t, "examples/"+file) {
			if len(rule.Path) > storedPath || !strings.HasPrefix(rule.Path, "/**") {
				t.Errorf("%s: %s is too long, or allows no prefix", file, rule.Path)
			}
			forbidden := others[rule.Service]
			if !strings.Contains(file, "encryption") {
				forbidden = append(slices.Clip(forbidden), "GET /v1/secrets/id/payload")
			}
			for _, call := range forbidden {
				if method, path, _ := strings.Cut(call, " "); method == rule.Method && (rule.Matches(path) || rule.Matches("/prefix"+path)) {
					t.Errorf("%s: %s allows %s", file, rule.Path, call)
				}
			}
		}
	}
}

// restricted is a client whose credential may do nothing but what the rules list.
func restricted(t *testing.T, simulated *simulator.Cloud, rules []simulator.AccessRule, on cloudSetup) *openstack.Client {
	t.Helper()
	credential := simulated.AddApplicationCredential(simulator.ApplicationCredentialSpec{Name: "underlay", AccessRules: rules})
	client, err := openstack.New(config.Global{
		AuthURL:                 simulator.IdentityURL(simulator.Endpoint),
		ApplicationCredentialID: credential.ID, ApplicationCredentialSecret: credential.Secret,
		EndpointType: "public",
	}, openstack.Options{Transport: on.transport(simulated)})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func readRules(t *testing.T, name string) []simulator.AccessRule {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	decoder := json.NewDecoder(strings.NewReader(string(content)))
	decoder.DisallowUnknownFields()
	var rules []simulator.AccessRule
	if err := decoder.Decode(&rules); err != nil {
		t.Fatal(err)
	}
	return rules
}

// failures makes every call and returns those that failed, by the method's name.
func failures(t *testing.T, rules []simulator.AccessRule, on cloudSetup) map[string]error {
	t.Helper()
	simulated := simulator.New(simulator.Options{MaxMicroversion: "2.79", Mounted: on.mounted}) // so that the version is negotiated
	network := simulated.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
	router := simulated.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: network.SubnetIDs})
	nic := []simulator.NIC{{NetworkID: network.ID}}
	server := simulated.AddServer(simulator.ServerSpec{Name: "node-1", Networks: nic})
	simulated.AddTrunk("trunk", server.PortIDs[0], simulated.AddServer(simulator.ServerSpec{Name: "other", Networks: nic}).PortIDs[0])
	client := restricted(t, simulated, rules, on)
	calls := callsOf(client, router, network.SubnetIDs, server)
	maps.Copy(calls, balancerCalls(client))
	tell(t, calls)
	// Octavia looks for what it is told with the product's token.
	groups := simulated.Port(server.PortIDs[0]).SecurityGroups
	for name, wanted := range map[string]tree.Balancer{
		"on a subnet":       {Name: "a", VIP: tree.VIP{SubnetID: network.SubnetIDs[0]}},
		"on a network":      {Name: "b", VIP: tree.VIP{NetworkID: network.ID}, VIPSecurityGroupIDs: groups},
		"with a QoS policy": {Name: "c", VIP: tree.VIP{SubnetID: network.SubnetIDs[0]}, VIPQoSPolicyID: simulated.AddQoSPolicy("")},
	} {
		calls["a load balancer "+name] = func(ctx context.Context) error { _, err := client.CreateLoadBalancer(ctx, wanted); return err }
	}
	failed := map[string]error{}
	for name, call := range calls {
		if err := call(t.Context()); err != nil {
			failed[name] = err
		}
	}
	return failed
}

func callsOf(client *openstack.Client, router string, subnets []string, server simulator.Server) map[string]func(context.Context) error {
	route := []neutron.Route{{Destination: "10.244.0.0/24", NextHop: server.Addresses[0]}}
	return map[string]func(context.Context) error{
		"Check":      client.Check,
		"Readable":   client.Readable,
		"Features":   func(ctx context.Context) error { _, err := client.Features(ctx); return err },
		"Router":     func(ctx context.Context) error { _, err := client.Router(ctx, router); return err },
		"Interfaces": func(ctx context.Context) error { _, err := client.Interfaces(ctx, router); return err },
		"RoutersOn":  func(ctx context.Context) error { _, err := client.RoutersOn(ctx, subnets); return err },
		"AddRoutes":  func(ctx context.Context) error { _, err := client.AddRoutes(ctx, router, route); return err },
		"ForeignSubnets": func(ctx context.Context) error {
			_, err := client.ForeignSubnets(ctx, subnets)
			return err
		},
		"RemoveRoutes": func(ctx context.Context) error {
			_, err := client.RemoveRoutes(ctx, router, route)
			return err
		},
		"AddRouterTag":    func(ctx context.Context) error { return client.AddRouterTag(ctx, router, "a") },
		"RemoveRouterTag": func(ctx context.Context) error { return client.RemoveRouterTag(ctx, router, "b") },
		"SetRoutes": func(ctx context.Context) error {
			actual, err := client.Router(ctx, router)
			if err != nil {
				return err
			}
			_, err = client.SetRoutes(ctx, router, actual.Revision, route)
			return err
		},
		"Ports":  func(ctx context.Context) error { _, err := client.Ports(ctx, 0); return err },
		"Trunks": func(ctx context.Context) error { return parentKnown(ctx, client) },
		"Port":   func(ctx context.Context) error { _, err := client.Port(ctx, server.PortIDs[0]); return err },
		"SetAddressPairs": func(ctx context.Context) error {
			port, err := client.Port(ctx, server.PortIDs[0])
			if err != nil {
				return err
			}
			_, err = client.SetAddressPairs(ctx, port.ID, port.Revision, []neutron.AddressPair{{IPAddress: "10.244.0.0/24"}})
			return err
		},
		"NetworkCIDRs": func(ctx context.Context) error { _, err := client.NetworkCIDRs(ctx, absent); return err },
		"NetworkNames": func(ctx context.Context) error { _, err := client.NetworkNames(ctx, []string{absent}); return err },
		"PortsWithAddresses": func(ctx context.Context) error {
			_, err := client.PortsWithAddresses(ctx, []netip.Addr{netip.MustParseAddr(server.Addresses[0])})
			return err
		},
		"ServerDeleted": func(ctx context.Context) error { _, err := client.ServerDeleted(ctx, server.ID); return err },
		"Servers":       func(ctx context.Context) error { _, err := client.Servers(ctx, 0); return err },
		"Server":        func(ctx context.Context) error { _, err := client.Server(ctx, server.ID); return err },
	}
}

// balancerCalls makes every call of load balancers, most of them about things that
// are not there: what counts is that the cloud does not forbid to ask.
func balancerCalls(client *openstack.Client) map[string]func(context.Context) error {
	calls := map[string]func(context.Context) error{
		"LoadBalancers of an id": func(ctx context.Context) error {
			_, err := client.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: absent, StatusOnly: true})
			return forbidden(err)
		},
	}
	maps.Copy(calls, methodCalls(client, reflect.TypeFor[cloudapi.Cloud]()))
	calls["LacksSecurityGroups"] = func(context.Context) error { return nil } // it makes no API call
	return calls
}

// methodCalls makes every call of an interface, about things that are not there.
func methodCalls(client any, contract reflect.Type) map[string]func(context.Context) error {
	calls := map[string]func(context.Context) error{}
	for method := range contract.Methods() {
		calls[method.Name] = func(ctx context.Context) error {
			given := []reflect.Value{reflect.ValueOf(ctx)}
			for i := 1; i < method.Type.NumIn(); i++ {
				given = append(given, aboutNothing(method.Type.In(i)))
			}
			answers := reflect.ValueOf(client).MethodByName(method.Name).Call(given)
			err, _ := answers[len(answers)-1].Interface().(error)
			return forbidden(err)
		}
	}
	return calls
}

// aboutNothing is an argument of a call: an absent id for a text, and a list of one,
// since nothing is asked for none.
func aboutNothing(kind reflect.Type) reflect.Value {
	value := reflect.New(kind).Elem()
	if kind.Kind() == reflect.String {
		value.SetString(absent)
	}
	if kind.Kind() == reflect.Slice {
		value.Set(reflect.Append(value, aboutNothing(kind.Elem())))
	}
	return value
}

// absent is the id of nothing.
const absent = "00000000-0000-4000-8000-000000000000"

// forbidden keeps an error that says so; the others are about what was asked.
func forbidden(err error) error {
	if errors.Is(err, cloud.ErrDenied) {
		return err
	}
	return nil
}

// parentKnown: where trunks may not be read, their subports lose their parents in silence.
func parentKnown(ctx context.Context, client *openstack.Client) error {
	ports, err := client.Ports(ctx, 0)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(ports, func(p neutron.Port) bool { return p.TrunkParent != "" }) {
		return fmt.Errorf("no subport has a parent")
	}
	return nil
}

// tell fails when an interface has a method that nobody calls here.
func tell(t *testing.T, calls map[string]func(context.Context) error) {
	t.Helper()
	for _, contract := range []reflect.Type{reflect.TypeFor[routes.Cloud](), reflect.TypeFor[instances.Cloud](), reflect.TypeFor[cloudapi.Cloud]()} {
		for method := range contract.Methods() {
			if calls[method.Name] == nil {
				t.Errorf("%s.%s is not called", contract, method.Name)
			}
		}
	}
}
