package loadbalancer_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/setting"
	simulator "underlay/sandbox/openstack"
)

// settingRow is one annotation that is set on a Service which is served, changed, and removed.
type settingRow struct {
	set, change string
	// with are other annotations that the Service has all the time, beside those that come and
	// go with this one.
	with, beside []string
	// fixed: it applies only at creation, so an event names the annotation and the remedy. The Service has had it from
	// the beginning.
	fixed bool
	// home: its first value is the default, so removing it causes no event.
	home bool
	// anyAddress: each Service has another address.
	anyAddress bool
	ports      []v1.ServicePort
}

// elsewhereTested are the annotations without a row, and why.
var elsewhereTested = map[string]string{
	"load-balancer-id":       "it names what all others are about: sharing_test.go",
	"load-balancer-address":  "the controller writes it",
	"load-balancer-settings": "the controller writes it",
	"listener-tags":          "the tags of parts are not compared here: tags_test.go",
	"replace":                "it is a request, not a setting: replace_test.go",
	"pool-tags":              "likewise",
	"max-member-nodes":       "a lower limit removes no member: TestMemberLimit_KeepsCurrentMembers in spec",
	"tls-secrets":            "each Service has references of its own: certificates_test.go",
}

// servedAlike are the annotations whose two values serve the same, and why. Fixed ones need no
// entry: an event is their effect.
var servedAlike = map[string]string{
	"additional-subnet-id": "it counts when a dual-stack load balancer is created, and this Service is single-stack: spec/annotation_test.go",
	"keep-floatingip":      "it counts when the Service is deleted: the floating IPs are counted at the end of the test",
}

// settingFixture is a fixture with two of everything that an annotation can name.
type settingFixture struct {
	*fixture
	other, public     simulator.Network // beside those of the nodes and of floating IPs
	flavors, certs    [2]string
	groups, userPorts [2]string
	addresses         [4]string
	described         map[string]string // ports, when look was called
}

// look reads the descriptions of ports.
func (f *settingFixture) look() {
	f.t.Helper()
	client, _ := f.client()
	ports, err := client.Ports(f.t.Context(), 0)
	if err != nil {
		f.t.Fatal(err)
	}
	f.described = map[string]string{}
	for _, port := range ports {
		f.described[port.ID] = port.Description
	}
}

func newSettingFixture(t *testing.T, options ...fixtureOption) *settingFixture {
	w := &settingFixture{fixture: newFixture(t, 2, options...)}
	w.other = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.1.0.0/16", "10.2.0.0/16"}})
	w.cloud.AddRouter(simulator.RouterSpec{Name: "other", SubnetIDs: w.other.SubnetIDs})
	w.public = w.cloud.AddNetwork(simulator.NetworkSpec{ID: "ffffffff-ffff-4fff-8fff-ffffffffffff", Name: "more", External: true, Subnets: []string{"198.51.100.0/24"}})
	client, _ := w.client()
	for i := range 2 {
		w.flavors[i] = w.cloud.AddLoadBalancerFlavor(fmt.Sprint("flavor-", i), "amphora")
		w.cloud.AddLoadBalancerZone(fmt.Sprint("zone-", i))
		w.certs[i] = simulator.Endpoint + w.cloud.AddSecret("web", []byte{0x30, 0x05, 0x02, 0x01, 0x03, 0x30, 0x00})
		group, err := client.CreateSecurityGroup(t.Context(), fmt.Sprint("clients-", i), "", false)
		if err != nil {
			t.Fatal(err)
		}
		w.groups[i] = group.ID
		w.userPorts[i] = w.cloud.AddPort(simulator.PortSpec{Name: "mine", NetworkID: w.cloud.Nodes.ID})
		w.changeNode(i, func(n *v1.Node) { n.Labels = map[string]string{"rack": fmt.Sprint(i)} })
	}
	for i := range w.addresses {
		w.addresses[i] = w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address
	}
	return w
}

func (f *settingFixture) rows() map[string]settingRow {
	const internalKey = "service.beta.kubernetes.io/openstack-internal-load-balancer"
	app := tcp(80)
	app.AppProtocol = new("http")
	tls, monitored := []string{"default-tls-container-ref", f.certs[0]}, []string{"enable-health-monitor", "true"}
	return map[string]settingRow{
		internalKey:            {set: "true", change: "false"},
		"load-balancer-ip":     {set: f.addresses[0], change: f.addresses[1], anyAddress: true},
		"subnet-id":            {set: f.other.SubnetIDs[0], change: f.other.SubnetIDs[1], with: []string{internalKey, "true"}, fixed: true},
		"network-id":           {set: f.other.ID, change: f.cloud.Nodes.ID, with: []string{internalKey, "true"}, fixed: true},
		"additional-subnet-id": {set: f.other.SubnetIDs[0], change: f.other.SubnetIDs[1]}, // the Service is single-stack
		"port-id":              {set: f.userPorts[0], change: f.userPorts[1], fixed: true},
		"member-subnet-id":     {set: f.other.SubnetIDs[0], change: f.other.SubnetIDs[1]},
		"floating-network-id":  {set: f.cloud.External.ID, change: f.public.ID, fixed: true, home: true},
		"floating-subnet-id":   {set: f.cloud.External.SubnetIDs[0], change: f.public.SubnetIDs[0], fixed: true, home: true},
		"floating-subnet":      {set: "public-*", change: "private-*", fixed: true, home: true},
		"floating-subnet-tags": {set: "!slow", change: "slow", fixed: true, home: true},
		"keep-floatingip":      {set: "true", change: "false"},
		"port-description":     {set: "front door", change: "back door"},
		"hostname":             {set: "www.example.org", change: "www.example.com"},
		"ip-mode":              {set: "proxy", change: "vip"},

		"class":              {set: "gold", change: "silver"},
		"lb-provider":        {set: "ovn", change: "amphora", fixed: true},
		"flavor-id":          {set: f.flavors[0], change: f.flavors[1], fixed: true},
		"availability-zone":  {set: "zone-0", change: "zone-1", fixed: true},
		"tags":               {set: "red,green", change: "green,blue"},
		"load-balancer-tags": {set: "red,green", change: "green,blue"},
		"service.beta.kubernetes.io/load-balancer-source-ranges": {set: "192.0.2.0/24", change: "198.51.100.0/24"},
		"vip-security-group-ids":                                 {set: f.groups[0], change: f.groups[1]},
		"prometheus-port":                                        {set: "9090", change: "9091", beside: []string{"prometheus-source-ranges", "10.0.0.0/8"}},
		"prometheus-source-ranges":                               {set: "10.0.0.0/8", change: "10.1.0.0/16", beside: []string{"prometheus-port", "9090"}},

		"protocol":                  {set: "http", change: "https"},
		"use-app-protocol":          {set: "true", change: "false", ports: []v1.ServicePort{app}},
		"x-forwarded-for":           {set: "true", change: "false"},
		"x-forwarded-port":          {set: "true", change: "false"},
		"x-forwarded-proto":         {set: "true", change: "false"},
		"proxy-protocol":            {set: "v1", change: "v2"},
		"connection-limit":          {set: "100", change: "200"},
		"timeout-client-data":       {set: "1000", change: "2000"},
		"timeout-member-connect":    {set: "1000", change: "2000"},
		"timeout-member-data":       {set: "1000", change: "2000"},
		"timeout-tcp-inspect":       {set: "1000", change: "2000"},
		"default-tls-container-ref": {set: f.certs[0], change: f.certs[1]},
		"sni-container-refs":        {set: f.certs[0], change: f.certs[1], with: tls},
		"tls-versions":              {set: "TLSv1.3", change: "TLSv1.2", with: tls},
		"tls-ciphers":               {set: "ECDHE-RSA-AES256-GCM-SHA384", change: "ECDHE-RSA-AES128-GCM-SHA256", with: tls},
		"alpn-protocols":            {set: "h2", change: "http/1.1", with: tls},
		"hsts-max-age":              {set: "1000", change: "2000", with: tls},
		"hsts-include-subdomains":   {set: "true", change: "false", with: append([]string{"hsts-max-age", "1000"}, tls...)},
		"hsts-preload":              {set: "true", change: "false", with: append([]string{"hsts-max-age", "1000"}, tls...)},
		"pool-enable-tls":           {set: "true", change: "false"},
		"pool-ca-tls-container-ref": {set: f.certs[0], change: f.certs[1], with: []string{"pool-enable-tls", "true"}},
		"pool-tls-container-ref":    {set: f.certs[0], change: f.certs[1], with: []string{"pool-enable-tls", "true"}},
		"enable-ingress-hostname":   {set: "true", change: "false", with: []string{"proxy-protocol", "v1"}},
		"tls-to-members":            {set: "true", change: "false", with: tls},

		"lb-method":     {set: "LEAST_CONNECTIONS", change: "SOURCE_IP"},
		"node-selector": {set: "rack=0", change: "rack=1"},

		"enable-health-monitor":           {set: "true", change: "false"},
		"health-monitor-http-path":        {set: "/ready", change: "/live"},
		"health-monitor-expected-codes":   {set: "200-299", change: "200, 204", with: []string{"health-monitor-http-path", "/ready"}},
		"health-monitor-http-method":      {set: "HEAD", change: "OPTIONS", with: monitored},
		"health-monitor-protocol":         {set: "https", change: "http", with: monitored},
		"health-monitor-delay":            {set: "10", change: "20", with: monitored},
		"health-monitor-timeout":          {set: "2", change: "1", with: monitored},
		"health-monitor-max-retries":      {set: "2", change: "4", with: monitored},
		"health-monitor-max-retries-down": {set: "2", change: "4", with: monitored},
	}
}

// write sets annotations, each by the name that the reference has for it.
func write(s *v1.Service, pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		s.Annotations[settingKey(pairs[i])] = pairs[i+1]
	}
}

func settingKey(name string) string {
	i := slices.IndexFunc(setting.Annotations, func(a setting.Annotation) bool { return a.Name == name })
	if setting.Annotations[i].OnlyPort {
		return prefix + "port.80." + name
	}
	return setting.Annotations[i].Key()
}

// TestAnnotations_ChangedOrRemoved: after each step a Service that is served has what a
// new one with the same annotations gets, or an event names the annotation and the way out. What
// is served differs between the two values, so that an annotation without effect fails.
func TestAnnotations_ChangedOrRemoved(t *testing.T) {
	skip.Large(t)
	inBubble(t, func(t *testing.T) {
		w := newSettingFixture(t, configured(
			`[LoadBalancerClass "gold"]`, "lb-method=SOURCE_IP", "tags=gold",
			`[LoadBalancerClass "silver"]`, "lb-method=LEAST_CONNECTIONS", "tags=silver"))
		p := w.start()
		rows := w.rows()
		for _, a := range setting.Annotations {
			if _, ok := rows[a.Name]; ok == (elsewhereTested[a.Name] != "") {
				t.Errorf("%s: want either a row or a reason for none", a.Name)
			}
		}
		for name := range servedAlike {
			if r, ok := rows[name]; !ok || r.fixed {
				t.Errorf("%s is in servedAlike, and has no row that is compared", name)
			}
		}
		names := slices.Sorted(maps.Keys(rows))
		called := func(i int, step string) string {
			if step == "gone" { // many are alike then
				r := rows[names[i]]
				i = slices.IndexFunc(names, func(name string) bool {
					return !rows[name].fixed && slices.Equal(rows[name].with, r.with) && len(rows[name].ports) == len(r.ports)
				})
			}
			return fmt.Sprintf("s%02d-%s", i, step)
		}
		steps := []struct {
			name string
			edit func(*v1.Service, string, settingRow)
		}{
			{"set", func(s *v1.Service, name string, r settingRow) {
				write(s, append([]string{name, r.set}, r.beside...)...)
			}},
			{"changed", func(s *v1.Service, name string, r settingRow) {
				write(s, append([]string{name, r.change}, r.beside...)...)
			}},
			{"gone", func(s *v1.Service, name string, r settingRow) {
				for i, other := range append([]string{name, ""}, r.beside...) {
					if i%2 == 0 {
						delete(s.Annotations, settingKey(other))
					}
				}
			}},
		}
		for i, name := range names {
			r := rows[name]
			w.service(called(i, "living"), func(s *v1.Service) {
				write(s, r.with...)
				if r.fixed {
					steps[0].edit(s, name, r)
				}
			}, r.ports...)
			for _, step := range steps {
				if !r.fixed && w.get(called(i, step.name)) == nil {
					w.service(called(i, step.name), func(s *v1.Service) {
						write(s, r.with...)
						if step.edit(s, name, r); r.anyAddress && step.name != "gone" {
							write(s, name, w.addresses[map[string]int{"set": 2, "changed": 3}[step.name]])
						}
					}, r.ports...)
				}
			}
		}
		w.settle(10 * time.Minute)
		served := map[string]map[string]string{} // by step and annotation
		for _, step := range steps {
			served[step.name] = map[string]string{}
			p.said()
			for i, name := range names {
				w.change(called(i, "living"), func(s *v1.Service) { step.edit(s, name, rows[name]) })
			}
			pass(3 * time.Minute)
			events := p.said()
			w.look()
			for i, name := range names {
				if r := rows[name]; !r.fixed {
					served[step.name][name] = w.served(called(i, "living"), false)
					if diff := cmp.Diff(w.served(called(i, step.name), r.anyAddress), w.served(called(i, "living"), r.anyAddress)); diff != "" {
						t.Errorf("%s is %s (-a new Service +this one):\n%s", name, step.name, diff)
					}
				} else if step.name != "set" && (!r.home || step.name != "gone") && !wayOut(events, name) {
					t.Errorf("%s is %s: no event names it and the way out", name, step.name)
				}
			}
		}
		wantEffects(t, served["set"], served["changed"])
		for i, name := range names {
			w.delete(called(i, "living"))
			for _, step := range steps {
				if !rows[name].fixed && w.get(called(i, step.name)).DeletionTimestamp == nil {
					w.delete(called(i, step.name))
				}
			}
		}
		w.settle(10 * time.Minute)
		if left := w.cloud.LoadBalancers(); len(left) > 0 {
			t.Errorf("%d load balancers are left", len(left))
		}
		if left := len(w.cloud.FloatingIPs()) - len(w.addresses); left != 1 {
			t.Errorf("%d floating IPs are left, want that of the Service with keep-floatingip", left)
		}
		p.end()
	})
}

// wantEffects checks that the two values of each annotation serve something else, but for servedAlike.
func wantEffects(t *testing.T, set, changed map[string]string) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(set)) {
		switch alike, reason := set[name] == changed[name], servedAlike[name]; {
		case alike && reason == "":
			t.Errorf("%s has no effect: both values serve the same, or served does not show the difference", name)
		case !alike && reason != "":
			t.Errorf("%s has an effect: take it out of servedAlike", name)
		}
	}
}

// wayOut reports whether an event names the setting and says what to do.
func wayOut(events []string, name string) bool {
	return slices.ContainsFunc(events, func(e string) bool {
		says := func(words string) bool { return strings.Contains(e, words) }
		return says(name) && slices.ContainsFunc([]string{"create another Service", prefix + "replace", "make the Service internal"}, says)
	})
}

// notCompared are attributes that differ between any two load balancers.
var notCompared = []string{
	"id", "name", "tags", "project_id", "tenant_id", "created_at", "updated_at", "provisioning_status", "operating_status",
	"loadbalancers", "listeners", "default_pool_id", "default_pool", "pools", "members", "healthmonitor_id", "healthmonitor", "l7policies", "load_balancer_id",
}

// served is all that a Service has in the cloud and shows, less what differs between any two.
func (f *settingFixture) served(name string, anyAddress bool) string {
	f.t.Helper()
	s, b := f.get(name), f.balancer(name)
	var out strings.Builder
	attributes := func(all map[string]any) {
		all = maps.Clone(all)
		for _, key := range notCompared {
			delete(all, key)
		}
		text, err := json.Marshal(all)
		if err != nil {
			f.t.Fatal(err)
		}
		// Both values allow every IPv4 client, so the controller does not change one into the other.
		line := strings.ReplaceAll(string(text), `"allowed_cidrs":["0.0.0.0/0"]`, `"allowed_cidrs":null`)
		fmt.Fprintf(&out, "  %s\n", strings.ReplaceAll(line, `,"`, ",\n   \""))
	}
	tags := slices.DeleteFunc(slices.Clone(b.Tags), func(tag string) bool {
		return strings.HasPrefix(tag, owner.ServicePrefix) || owner.TaggedCluster([]string{tag}) != ""
	})
	slices.Sort(tags)
	fmt.Fprintf(&out, "%s flavor %q zone %q tags %q in %s groups %q\n", b.Provider, b.FlavorID, b.AvailabilityZone, tags, b.VIPSubnetID, b.VIPSecurityGroups)
	fmt.Fprintf(&out, "described %q\n", f.described[b.VIPPortID])
	slices.SortFunc(b.Listeners, func(x, y simulator.ListenerState) int { return x.Port - y.Port })
	for _, l := range b.Listeners {
		fmt.Fprintf(&out, "listener %d\n", l.Port)
		attributes(l.Attributes)
		for _, pool := range b.Pools {
			if pool.ID != l.DefaultPoolID {
				continue
			}
			// Octavia has default protocols of ALPN for a new pool only. Without TLS none of these counts.
			delete(pool.Attributes, "alpn_protocols")
			if pool.Attributes["tls_enabled"] != true {
				delete(pool.Attributes, "tls_ciphers")
				delete(pool.Attributes, "tls_versions")
			}
			attributes(pool.Attributes)
			slices.SortFunc(pool.Members, func(x, y simulator.MemberState) int { return strings.Compare(x.Address, y.Address) })
			for _, m := range pool.Members {
				fmt.Fprintf(&out, "  member %s in %q weight %d watched at %d\n", m.Address, m.SubnetID, m.Weight, m.MonitorPort)
			}
			if m := pool.Monitor; m != nil {
				fmt.Fprintf(&out, "  monitor %s %s %s %s %d %d %d %d\n", m.Type, m.Method, m.Path, m.Codes, m.Delay, m.Timeout, m.MaxRetries, m.MaxRetriesDown)
			}
		}
	}
	fmt.Fprintf(&out, "%d pools\n", len(b.Pools))
	for _, ip := range f.cloud.FloatingIPs() {
		if ip.PortID == b.VIPPortID {
			chosen := "any"
			if slices.Contains(f.addresses[:], ip.Address) && !anyAddress {
				chosen = ip.Address
			}
			fmt.Fprintf(&out, "floating IP of %s: %s\n", ip.NetworkID, chosen)
		}
	}
	for _, ingress := range s.Status.LoadBalancer.Ingress {
		mode := v1.LoadBalancerIPMode("")
		if ingress.IPMode != nil {
			mode = *ingress.IPMode
		}
		fmt.Fprintf(&out, "shows %q mode %q\n", strings.TrimPrefix(ingress.Hostname, s.Annotations[addressKey]), mode)
	}
	return out.String()
}

// A Service that was never served, because it asks for what it cannot have, goes when it is deleted.
func TestInvalidService_DeletedAtOnce(t *testing.T) {
	for name, asks := range map[string]func(*v1.Service){
		"a flavor by its name":      annotate("flavor-id", "small"),
		"a class that is not there": annotate("class", "gold"),
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				p := w.start()
				w.service("web", asks)
				pass(6 * time.Minute)
				w.delete("web")
				w.settle(time.Minute)
				if w.get("web") != nil {
					t.Error("the Service is still there")
				}
				p.end()
			})
		})
	}
}
