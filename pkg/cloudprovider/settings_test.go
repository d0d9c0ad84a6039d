package cloudprovider

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/record"
	cloudprovider "k8s.io/cloud-provider"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// settingRow is one key of cloud.conf: set, changed and removed, each time with a new process.
type settingRow struct {
	// values are set one after the other; then the key is removed.
	values []string
	// with are other lines of its section, without are keys that are otherwise there.
	with    string
	without []string
	// look shows what a process does with a cloud.conf, or why it does nothing.
	look func(t *testing.T, conf string) (string, error)
	// needed: without the key the process says why it cannot work.
	needed bool
}

// notHere are the keys without a row, and why.
var notHere = map[string]string{
	"Global ca-file":           "a real connection: network_test.go of pkg/openstack/session",
	"Global cert-file":         "a real connection: network_test.go of pkg/openstack/session",
	"Global key-file":          "a real connection: network_test.go of pkg/openstack/session",
	"Global tls-insecure":      "a real connection: network_test.go of pkg/openstack/session",
	"Route address-pairs-only": "it changes routes and ports: pairs_only_test.go of pkg/routes",
	"Route allow-cluster-cidr": "it changes ports and the initialization of nodes: cluster_cidr_test.go",
	"Route on-link":            "only the tool acts on it: node_on_link_test.go of cli/explain",
	"Metadata search-order":    "only the CSI driver reads it: settings_test.go of cmd/cinder-csi-plugin/app",
}

// TestConfig_EveryKeyTakesEffect covers all sections that the controller manager reads but those of load balancers, which
// have reconfigured_test.go in pkg/loadbalancer.
func TestConfig_EveryKeyTakesEffect(t *testing.T) {
	t.Setenv("OS_CLOUD", "")
	rows := settingRows(t)
	for _, section := range config.Sections() {
		for _, key := range section.Keys {
			name := section.Name + " " + key.Name
			if strings.HasPrefix(section.Name, "LoadBalancer") || key.UsedBy&config.Controller == 0 || key.Retired != "" {
				continue
			}
			if key.Method == config.ByOIDC {
				continue // the simulator has no provider: federation_test.go of pkg/openstack/session
			}
			r, ok := rows[name]
			if ok == (notHere[name] != "") {
				t.Errorf("[%s] %s: want either a row or a reason for none", section.Name, key.Name)
			}
			if !ok {
				continue
			}
			t.Run(name, func(t *testing.T) {
				var before string
				for _, value := range append(slices.Clone(r.values), "") {
					now, err := r.look(t, r.conf(section.Name, key.Name, value))
					if (err != nil) != (value == "" && r.needed) {
						t.Errorf("%q: got %v", value, err)
					}
					if err != nil {
						now = err.Error()
					}
					if now == before {
						t.Errorf("%q has no effect: still %s", value, now)
					}
					before = now
				}
			})
		}
	}
}

// conf is a cloud.conf with one value of the key, "" for none.
func (r settingRow) conf(section, key, value string) string {
	lines := []string{"[Global]"}
	for _, line := range []string{
		"auth-url=http://keystone.example/v3", "region=one", "username=u", "password=p", "tenant-name=t", "domain-name=d",
	} {
		name, _, _ := strings.Cut(line, "=")
		if name != key && !slices.Contains(r.without, name) {
			lines = append(lines, line)
		}
	}
	if section != "Global" {
		lines = append(lines, "["+section+"]")
	}
	if lines = append(lines, r.with); value != "" {
		lines = append(lines, key+"="+value)
	}
	return strings.Join(lines, "\n") + "\n"
}

func settingRows(t *testing.T) map[string]settingRow {
	folder, names := t.TempDir(), []string{"one", "two"}
	for i, name := range names {
		names[i] = filepath.Join(folder, name+".yaml")
		text := "clouds:\n"
		for _, entry := range []string{"a", "b"} {
			text += fmt.Sprintf("  %s: {region_name: one, auth: {auth_url: 'http://%s.%s.example/v3', username: u, password: p, project_name: t, user_domain_name: d}}\n", entry, entry, name)
		}
		if err := os.WriteFile(names[i], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	all := []string{"auth-url", "region", "username", "password", "tenant-name", "domain-name"}
	user, project := []string{"username", "password", "tenant-name", "domain-name"}, []string{"tenant-name"}
	networks := newSettingNetworks(t)
	return map[string]settingRow{
		"Global auth-url":            {values: []string{"http://a.example/v3", "http://b.example/v3"}, needed: true, look: askedCloud},
		"Global region":              {values: []string{"one", "two"}, needed: true, look: askedCloud},
		"Global os-endpoint-type":    {values: []string{"internal", "admin"}, look: askedCloud},
		"Global requests-per-second": {values: []string{"5", "50"}, look: pace},

		"Global user-id":            {values: []string{"a", "b"}, without: []string{"username"}, needed: true, look: askedCloud},
		"Global username":           {values: []string{"a", "b"}, needed: true, look: askedCloud},
		"Global password":           {values: []string{"a", "b"}, needed: true, look: askedCloud},
		"Global user-domain-id":     {values: []string{"a", "b"}, look: askedCloud},
		"Global user-domain-name":   {values: []string{"a", "b"}, look: askedCloud},
		"Global domain-id":          {values: []string{"a", "b"}, without: []string{"domain-name"}, look: askedCloud},
		"Global domain-name":        {values: []string{"a", "b"}, look: askedCloud},
		"Global tenant-id":          {values: []string{"a", "b"}, without: project, look: askedCloud},
		"Global tenant-name":        {values: []string{"a", "b"}, look: askedCloud},
		"Global tenant-domain-id":   {values: []string{"a", "b"}, look: askedCloud},
		"Global tenant-domain-name": {values: []string{"a", "b"}, look: askedCloud},

		"Global application-credential-id":     {values: []string{"a", "b"}, with: "application-credential-secret=s", without: user, needed: true, look: askedCloud},
		"Global application-credential-name":   {values: []string{"a", "b"}, with: "application-credential-secret=s", without: []string{"password", "tenant-name"}, needed: true, look: askedCloud},
		"Global application-credential-secret": {values: []string{"a", "b"}, with: "application-credential-id=i", without: user, needed: true, look: askedCloud},
		"Global trust-id":                      {values: []string{"a", "b"}, without: project, look: askedCloud},
		"Global trustee-id":                    {values: []string{"a", "b"}, with: "trust-id=i\ntrustee-password=s", without: user, needed: true, look: askedCloud},
		"Global trustee-password":              {values: []string{"a", "b"}, with: "trust-id=i\ntrustee-id=s", without: user, needed: true, look: askedCloud},
		"Global token":                         {values: []string{"a", "b"}, without: []string{"username", "password", "domain-name"}, with: "tenant-domain-name=d", needed: true, look: askedCloud},

		"Global use-clouds":  {values: []string{"true"}, with: "cloud=a\nclouds-file=" + names[0], without: all, needed: true, look: askedCloud},
		"Global clouds-file": {values: names, with: "use-clouds=true\ncloud=a", without: all, needed: true, look: askedCloud},
		"Global cloud":       {values: []string{"a", "b"}, with: "use-clouds=true\nclouds-file=" + names[0], without: all, needed: true, look: askedCloud},

		"Networking ipv6-support-disabled": {values: []string{"true", "false", "true"}, look: networks.addresses},
		"Networking public-network-name":   {values: []string{"lan", "dmz"}, look: networks.addresses},
		"Networking internal-network-name": {values: []string{"lan", "dmz"}, look: networks.addresses},
		"Networking address-sort-order":    {values: []string{"10.1.0.0/24", "fd00::/64"}, look: networks.addresses},

		"Route router-id":          {values: networks.routers, needed: true, look: networks.carrier},
		"Metadata request-timeout": {values: []string{"10s", "20s"}, look: patience},
	}
}

// listener is a cloud with two regions that answers what it is asked for, and keeps it.
type listener struct{ heard []string }

// RoundTrip implements http.RoundTripper.
func (l *listener) RoundTrip(r *http.Request) (*http.Response, error) {
	var sent []byte
	if r.Body != nil {
		sent, _ = io.ReadAll(r.Body)
	}
	l.heard = append(l.heard, fmt.Sprintf("%s %s %s", r.Method, r.URL, sent))
	answer, status := `{"versions": [{"id": "v2.26"}], "loadbalancers": []}`, http.StatusOK
	if strings.HasSuffix(r.URL.Path, "/auth/tokens") {
		var endpoints []string
		for _, region := range []string{"one", "two"} {
			for _, kind := range []string{"public", "internal", "admin"} {
				endpoints = append(endpoints, fmt.Sprintf(`{"interface": %q, "region": %q, "region_id": %q, "url": "http://%s.%s.example"}`, kind, region, region, kind, region))
			}
		}
		status = http.StatusCreated
		answer = fmt.Sprintf(`{"token": {"expires_at": %q, "catalog": [{"type": "load-balancer", "name": "octavia", "endpoints": [%s]}]}}`,
			time.Now().Add(time.Hour).UTC().Format(time.RFC3339), strings.Join(endpoints, ","))
	}
	return &http.Response{
		StatusCode: status, Header: http.Header{"Content-Type": {"application/json"}, "X-Subject-Token": {"t"}}, Request: r,
		Body: io.NopCloser(strings.NewReader(answer)), ProtoMajor: 1, ProtoMinor: 1,
	}, nil
}

// connect creates the client of a process that starts with a cloud.conf.
func connect(t *testing.T, conf string, transport http.RoundTripper) (*openstack.Client, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cloud.conf")
	if err := os.WriteFile(path, []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, report := config.Load(path)
	if err := report.Err(); err != nil {
		return nil, err
	}
	return openstack.New(cfg.Global, openstack.Options{Transport: transport, RequestTimeout: cfg.Metadata.RequestTimeout})
}

// askedCloud is what the first call sends, with its authentication.
func askedCloud(t *testing.T, conf string) (heard string, err error) {
	synctest.Test(t, func(t *testing.T) {
		cloud := &listener{}
		var client *openstack.Client
		if client, err = connect(t, conf, cloud); err == nil {
			_, err = client.APIVersion(t.Context())
		}
		heard = strings.Join(cloud.heard, "\n")
	})
	return heard, err
}

// pace is how long many calls take.
func pace(t *testing.T, conf string) (took string, err error) {
	synctest.Test(t, func(t *testing.T) {
		var client *openstack.Client
		if client, err = connect(t, conf, &listener{}); err != nil {
			return
		}
		began := time.Now()
		for range 300 {
			if _, err = client.LoadBalancers(t.Context(), cloudapi.BalancerQuery{}); err != nil {
				return
			}
		}
		took = time.Since(began).String()
	})
	return took, err
}

// silence answers nothing.
type silence struct{ took time.Duration }

// RoundTrip implements http.RoundTripper.
func (s *silence) RoundTrip(r *http.Request) (*http.Response, error) {
	began := time.Now()
	<-r.Context().Done()
	s.took = max(s.took, time.Since(began))
	return nil, r.Context().Err()
}

// patience is how long a request may take.
func patience(t *testing.T, conf string) (took string, err error) {
	synctest.Test(t, func(t *testing.T) {
		var client *openstack.Client
		cloud := &silence{}
		if client, err = connect(t, conf, cloud); err == nil {
			_, _ = client.APIVersion(t.Context()) // it fails
		}
		took = cloud.took.String()
	})
	return took, err
}

// settingNetworks is a cloud that outlives its processes: a node in two networks, each with a router.
type settingNetworks struct {
	cloud   *simulator.Cloud
	node    *v1.Node
	routers []string
	ledger  *v1.ConfigMap // as the last process left it
}

func newSettingNetworks(t *testing.T) *settingNetworks {
	sim := simulator.New(simulator.Options{})
	lan := sim.AddNetwork(simulator.NetworkSpec{Name: "lan", Subnets: []string{"10.0.0.0/24", "fd00::/64"}})
	dmz := sim.AddNetwork(simulator.NetworkSpec{Name: "dmz", Subnets: []string{"10.1.0.0/24"}})
	server := sim.AddServer(simulator.ServerSpec{Name: "node-1", Networks: []simulator.NIC{{NetworkID: lan.ID}, {NetworkID: dmz.ID}}})
	w := &settingNetworks{cloud: sim, node: kubetest.Node(server, "10.244.1.0/24")}
	for _, network := range []simulator.Network{lan, dmz} {
		w.routers = append(w.routers, sim.AddRouter(simulator.RouterSpec{Name: network.Name, SubnetIDs: network.SubnetIDs[:1]}))
	}
	return w
}

// run lets a process with a section of cloud.conf lead, and ends it.
func (n *settingNetworks) run(t *testing.T, conf string, use func(t *testing.T, w *process)) {
	synctest.Test(t, func(t *testing.T) {
		objects := []runtime.Object{n.node.DeepCopy()}
		if n.ledger != nil {
			objects = append(objects, n.ledger.DeepCopy())
		}
		process := &process{cloud: &cloudtest.Cloud{Cloud: n.cloud}, cluster: kubetest.NewAPI(objects...), stop: make(chan struct{})}
		process.configure(t, conf[strings.Index(conf, "\n[")+1:], routesOn)
		process.lead(t)
		use(t, process)
		if err := process.provider.Stop(context.Background()); err != nil && !apierrors.IsNotFound(errors.Unwrap(err)) {
			t.Error(err)
		}
		found, err := process.cluster.CoreV1().ConfigMaps(routes.LedgerNamespace).Get(context.Background(), routes.LedgerName, metav1.GetOptions{})
		if err == nil {
			n.ledger = found
		}
	})
}

// addresses are those that a Node gets which has had others.
func (n *settingNetworks) addresses(t *testing.T, conf string) (shown string, err error) {
	n.run(t, conf, func(t *testing.T, process *process) {
		instances, _ := process.provider.InstancesV2()
		var metadata *cloudprovider.InstanceMetadata
		if metadata, err = instances.InstanceMetadata(t.Context(), process.node(t)); err == nil {
			shown = fmt.Sprint(metadata.NodeAddresses)
		}
	})
	return shown, err
}

// reported returns the events of the process so far.
func (p *process) reported() string {
	recorder, _ := p.provider.events.(*record.FakeRecorder)
	var all []string
	for len(recorder.Events) > 0 {
		all = append(all, <-recorder.Events)
	}
	return strings.Join(all, "\n")
}

// carrier is the router that has the node's route, after a process that had to make it. Of one that had it before
// somebody is told.
func (n *settingNetworks) carrier(t *testing.T, conf string) (names string, err error) {
	if !strings.Contains(conf, "router-id") {
		n.ledger = nil // the recorded router would stay
	}
	n.run(t, conf, func(t *testing.T, process *process) {
		podRoutes, _ := process.provider.Routes()
		if _, err = podRoutes.ListRoutes(t.Context(), ""); err != nil {
			return
		}
		if err = podRoutes.CreateRoute(t.Context(), "", "", &cloudprovider.Route{TargetNode: "node-1", DestinationCIDR: "10.244.1.0/24"}); err != nil {
			return
		}
		got := process.reported()
		for i, id := range n.routers {
			if id == process.provider.config.Route.RouterID {
				names = id
			} else if len(n.cloud.Router(id).Routes) > 0 && !strings.Contains(got, "RouterChanged") {
				t.Errorf("router %d keeps its routes, and nobody is told:\n%s", i, got)
			}
			if id == names && len(n.cloud.Router(id).Routes) != 1 {
				t.Errorf("router %d has no route", i)
			}
		}
	})
	return names, err
}
