package spec_test

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func withPorts(numbers ...int32) exposureEdit {
	return func(e *exposure) {
		e.Service.Spec.Ports = lists.Map(numbers, func(n int32) v1.ServicePort {
			return v1.ServicePort{Name: fmt.Sprint("p", n), Protocol: v1.ProtocolTCP, Port: n, NodePort: 30000 + n}
		})
	}
}

func withRecord(settings string) exposureEdit { return func(e *exposure) { e.Settings = settings } }

func withAnnotations(pairs ...string) exposureEdit {
	return func(e *exposure) {
		e.Service.Annotations = map[string]string{}
		for i := 0; i < len(pairs); i += 2 {
			e.Service.Annotations[spec.Prefix+pairs[i]] = pairs[i+1]
		}
	}
}

func TestAdmitPorts(t *testing.T) {
	type edits = []exposureEdit
	ovn, managed, ranges, published, existing := (*exposure).ovn, (*exposure).managed, (*exposure).ranges, (*exposure).publishVIP, (*exposure).existing
	consent := func(e *exposure) { e.Config.AllowUnenforcedRanges = true }
	ignoredKey := func(e *exposure) {
		e.Config.IgnoredProtections = []config.IgnoredProtection{{Key: "[Global] restrict", Meant: config.Restrictions}}
	}
	plainText := withAnnotations("port.80.protocol", "http", "tls-to-members", "true", "proxy-protocol", "v2")
	withoutListeners := func(e *exposure) { e.facts.Balancer.Listeners = nil }
	guest := func(e *exposure) {
		e.facts.Shared, e.facts.Balancer.Name, e.facts.Balancer.Tags = true, "host", nil
		e.Settings = `{"clients-limited-by":"nodes","shared-with":"host"}`
	}
	onNodes := withRecord(`{"clients-limited-by":"nodes"}`)
	for name, c := range map[string]struct {
		edits edits
		want  string
	}{
		"new":                             {edits{ovn, ranges}, "invalid"},
		"consent":                         {edits{ovn, ranges, consent}, "[80 81]"},
		"consent is not for a typo":       {edits{withAnnotations("internal", "true"), consent}, "invalid"},
		"one port has a listener":         {edits{ovn, ranges, published, existing}, "[80], refused"},
		"a listener that never served":    {edits{ovn, ranges, existing, func(e *exposure) { e.facts.Balancer.AdditionalVIPs = nil }}, "invalid"},
		"a listener at a global address":  {edits{ovn, ranges, existing}, "[80], refused"},
		"lost":                            {edits{ovn, ranges, published, onNodes}, "[80 81]"},
		"lost, with a refused port":       {edits{ovn, ranges, published, withRecord(`{"clients-limited-by":"nodes","admitted-ports":"TCP/81"}`)}, "[81], refused"},
		"the last listener was removed":   {edits{ovn, ranges, published, onNodes, existing, withoutListeners}, "invalid"},
		"a guest joins again":             {edits{ovn, ranges, published, existing, withoutListeners, guest}, "[80 81]"},
		"a guest has joined":              {edits{ovn, ranges, published, existing, withoutListeners, guest, func(e *exposure) { e.facts.Balancer.Tags = []string{"kube_service_blue_shop_web"} }}, "invalid"},
		"a copied record":                 {edits{ovn, ranges, withRecord(`{"clients-limited-by":"nodes","admitted-ports":"TCP/81"}`)}, "invalid"},
		"a rule for one NodePort":         {edits{ovn, managed, ranges, func(e *exposure) { e.nodeGroup("0.0.0.0/0") }}, "[81], refused"},
		"lost, and listeners had ranges":  {edits{ovn, ranges, (*exposure).internal, published, withRecord(`{"clients-limited-by":"listeners"}`)}, "invalid"},
		"becomes external":                {edits{withAnnotations("source-range", "10.0.0.0/8"), published, withRecord(`{"protections":"internal"}`)}, "invalid"},
		"no security groups":              {edits{ranges, func(e *exposure) { e.facts.NoSecurityGroups = true }}, "invalid"},
		"peer ports":                      {edits{ranges, withPorts(1025, 1027, 1028)}, "[1028], refused"},
		"peer port without ranges":        {edits{withPorts(1025)}, "[1025]"},
		"peer port that serves":           {edits{ranges, published, withPorts(1025)}, "[1025]"},
		"a new listener's peer port":      {edits{ranges, published, withPorts(80, 1026), withRecord(`{"admitted-ports":"TCP/1026"}`)}, "[1026], refused"},
		"near the peer ports, new":        {edits{ranges, withPorts(1030)}, "[1030]"},
		"near the peer ports, added":      {edits{ranges, published, existing, withPorts(80, 81, 1030)}, "[80 81], refused"},
		"plain text":                      {edits{plainText}, "[81], refused"},
		"plain text, lost":                {edits{plainText, published}, "[80 81]"},
		"plain text, and was encrypted":   {edits{plainText, published, withRecord(`{"protections":"tls-to-members"}`)}, "invalid"},
		"plain text, and was passthrough": {edits{plainText, published, existing}, "invalid"},
		"cloud.conf":                      {edits{ignoredKey}, "invalid"},
		"cloud.conf, and internal":        {edits{ignoredKey, (*exposure).internal}, "[80 81]"},
	} {
		e := newExposure(append(edits{withPorts(80, 81)}, c.edits...)...)
		intent, err := spec.Read(e.Input)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		desired, _, err := intent.Recording(e.facts).Resolve(e.facts)
		got := fmt.Sprint(lists.Map(desired.Balancer.Listeners, func(l tree.Listener) int { return l.Port }))
		if err != nil {
			got = "invalid"
		} else if desired.Refusal != nil {
			got += ", refused"
		}
		if got != c.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, c.want)
		}
	}
}

func TestAdmitPorts_ExistingBalancer(t *testing.T) {
	type edits = []exposureEdit
	ovn, ranges := (*exposure).ovn, (*exposure).ranges
	balancer := func(change func(*tree.Balancer)) exposureEdit { return func(e *exposure) { change(e.facts.Balancer) } }
	firstListenerAt1030 := balancer(func(b *tree.Balancer) { b.Listeners[0].Port = 1030 })
	guestAt1030 := balancer(func(b *tree.Balancer) {
		b.Listeners = append(b.Listeners, tree.Listener{
			Protocol: tree.TCP, Port: 1030, Tags: []string{"kube_service_blue_shop_guest"}, Settings: tree.ListenerSettings{AllowedCIDRs: []string{"192.0.2.0/24"}},
		})
	})
	poolOf81 := func(protocol tree.Protocol) exposureEdit {
		return balancer(func(b *tree.Balancer) {
			b.Pools = []tree.Pool{{Name: "pool_1_" + b.Name, Protocol: protocol, Members: []tree.Member{{Target: tree.Target{Address: "10.0.0.11", Port: 30081}}}}}
		})
	}
	encrypted := balancer(func(b *tree.Balancer) {
		b.Listeners[0].Protocol, b.Listeners[0].Pool = tree.HTTP, &tree.Pool{Protocol: tree.HTTP, Settings: tree.PoolSettings{TLSEnabled: new(true)}}
	})
	const refusesSome, appliesRanges, frozen = "refuses some ports", "invalid, applies ranges", "invalid, keeps ranges"
	for name, c := range map[string]struct {
		edits edits
		want  string
	}{
		"all ports are refused":          {edits{ranges, withPorts(1030)}, appliesRanges},
		"a pool shows a lost listener":   {edits{ovn, ranges, withPorts(80, 81), poolOf81(tree.TCP)}, ""},
		"a pool of another protocol":     {edits{ovn, ranges, withPorts(80, 81), poolOf81(tree.HTTP)}, refusesSome},
		"a port may open an own port":    {edits{ranges, withPorts(80, 1030), firstListenerAt1030}, refusesSome},
		"a port may open a guest's port": {edits{withPorts(80, 81), guestAt1030}, refusesSome},
		"a port would become public":     {edits{withAnnotations("source-range", "10.0.0.0/8"), withRecord(`{"protections":"internal"}`)}, frozen},
		"no port is added":               {edits{guestAt1030}, ""},
		"a pool would lose TLS":          {edits{withAnnotations("port.80.protocol", "http", "tls-to-members", "true", "proxy-protocol", "v2"), encrypted}, appliesRanges},
	} {
		e := newExposure(append(edits{(*exposure).existing, (*exposure).publishVIP}, c.edits...)...)
		e.facts.Balancer.Provider = e.Config.LBProvider
		intent, _ := spec.Read(e.Input)
		var got string
		switch desired, _, err := intent.Resolve(e.facts); {
		case spec.RangesUndetermined(err):
			got = frozen
		case err != nil:
			got = appliesRanges
		case desired.Refusal != nil:
			got = refusesSome
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The listener of a removed port is deleted. Without a record, the load balancer would then look like a lost one.
func TestAdmitPorts_RecordsThatAllAreRefused(t *testing.T) {
	e := newExposure((*exposure).ovn, (*exposure).existing, (*exposure).publishVIP, (*exposure).ranges, withPorts(443), withRecord("{}"))
	intent, _ := spec.Read(e.Input)
	desired, _, _ := intent.Resolve(e.facts)
	e.Settings = intent.RecordingPorts(desired).SettingsAhead(tree.Actual{Balancer: e.facts.Balancer, Owned: true})
	e.facts.Balancer.Listeners = nil
	e.Service.Annotations[spec.LoadBalancerSettings] = `{"clients-limited-by":"nodes"}`
	if got := e.outcome(t); got != "refused" {
		t.Errorf("with the record %s: got %s, want refused", e.Settings, got)
	}
}

func TestAdmitPorts_RecreationAddsNoOpenIPv6Address(t *testing.T) {
	e := newExposure((*exposure).ovn, (*exposure).internal, (*exposure).dual, (*exposure).ranges, (*exposure).publishVIP, withRecord(`{"clients-limited-by":"nodes, internal"}`))
	if _, desired, _ := resolve(t, e.Input, e.facts); len(desired.Balancer.AdditionalVIPs) > 0 {
		t.Errorf("got the addresses %v, want only the one that the Service had", desired.Balancer.VIPs())
	}
}

func TestAdmitPorts_RecreationOfPublicServiceWithUnenforcedRanges(t *testing.T) {
	hadIPv6 := func(e *exposure) {
		e.Service.Status.LoadBalancer.Ingress = append(e.Service.Status.LoadBalancer.Ingress, v1.LoadBalancerIngress{IP: "2001:db8:7::6"})
	}
	hostname := func(e *exposure) {
		e.Service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{Hostname: "web.example.com"}}
	}
	for _, c := range []struct {
		edit           exposureEdit
		settings       string
		additionalVIPs int
	}{
		{func(*exposure) {}, `{"clients-limited-by":"nodes"}`, 0},
		{hadIPv6, `{"clients-limited-by":"nodes"}`, 1},
		{hostname, `{"clients-limited-by":"nodes"}`, 0},
		{hostname, `{"clients-limited-by":"nodes","global-ipv6":"public"}`, 1},
	} {
		e := newExposure((*exposure).ovn, (*exposure).dual, (*exposure).ranges, withStatus("203.0.113.4"), withRecord(c.settings), c.edit)
		if _, desired, _ := resolve(t, e.Input, e.facts); len(desired.Balancer.AdditionalVIPs) != c.additionalVIPs {
			t.Errorf("with the status %v and the settings %s: got the addresses %v, want %d additional ones",
				e.Service.Status.LoadBalancer.Ingress, c.settings, desired.Balancer.VIPs(), c.additionalVIPs)
		}
	}
}
