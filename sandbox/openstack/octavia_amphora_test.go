package openstack_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	simulator "underlay/sandbox/openstack"
)

// bundle stores a certificate with a key of a kind, a common name and DNS names.
func (b *balancing) bundle(kind, name string, hosts ...string) string {
	b.t.Helper()
	var key crypto.Signer
	var err error
	switch kind {
	case "Ed25519":
		_, key, err = ed25519.GenerateKey(rand.Reader)
	case "RSA 1024":
		key, err = rsa.GenerateKey(rand.Reader, 1024)
	default:
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: hosts}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		b.t.Fatal(err)
	}
	file, err := pkcs12.Modern2023.Encode(key, &x509.Certificate{Raw: der}, nil, "")
	if err != nil {
		b.t.Fatal(err)
	}
	return simulator.Endpoint + b.AddSecret(name, file)
}

// twoPorts is a tree with port 80 and, with a certificate, 443; each has a pool with one member.
func (b *balancing) twoPorts(certificate string) simulator.Attributes {
	pool := func(name string) object {
		return object{
			"name": name, "protocol": "HTTP", "lb_algorithm": "ROUND_ROBIN", "members": []any{memberAt("10.0.0.101")},
			"healthmonitor": object{"type": "TCP", "delay": 5, "timeout": 3, "max_retries": 1, "max_retries_down": 3},
		}
	}
	return simulator.Attributes{"vip_subnet_id": b.subnet, "listeners": []any{
		object{"protocol": "HTTP", "protocol_port": 80, "default_pool": pool("plain")},
		object{"protocol": "TERMINATED_HTTPS", "protocol_port": 443, "default_tls_container_ref": certificate, "default_pool": pool("tls")},
	}}
}

func memberAt(address string) object { return object{"address": address, "protocol_port": 30080} }

// write makes a call that must be accepted, and waits for its end.
func (b *balancing) write(method, path string, body any) {
	b.t.Helper()
	if got := b.callAs(b.admin, method, path, body); got.status > 299 {
		b.t.Fatalf("%s %s: got %d %s", method, path, got.status, got.text)
	}
	time.Sleep(time.Second)
}

func (b *balancing) setMembers(pool simulator.PoolState, addresses ...string) {
	b.t.Helper()
	var members []object
	for _, address := range addresses {
		members = append(members, memberAt(address))
	}
	b.write("PUT", "/pools/"+pool.ID+"/members", object{"members": members})
}

// notActive checks which parts are not ACTIVE; all of them must be in ERROR.
func (b *balancing) notActive(id, want string) {
	b.t.Helper()
	var names []string
	note := func(name, status string) {
		if status != "ACTIVE" {
			names = append(names, name+strings.TrimPrefix(status, "ERROR"))
		}
	}
	lb := b.LoadBalancer(id)
	note("balancer", lb.ProvisioningStatus)
	for _, l := range lb.Listeners {
		note(fmt.Sprint(l.Port), l.ProvisioningStatus)
	}
	for _, p := range lb.Pools {
		note(p.Name, p.ProvisioningStatus)
		note(p.Name+"/monitor", p.Monitor.ProvisioningStatus)
		for _, m := range p.Members {
			note(p.Name+"/"+m.Address, m.ProvisioningStatus)
		}
	}
	if got := strings.Join(names, " "); got != want {
		b.t.Errorf("in ERROR: got %q, want %q", got, want)
	}
}

func TestOctaviaCertificates_NotLoaded(t *testing.T) {
	b := newBalancing(t, simulator.Options{})
	b.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	listener := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web"))).Listeners[1].ID
	put := func(name string, value any) answer {
		return b.call("PUT", "/listeners/"+listener, object{"listener": object{name: value}})
	}
	edwards, nameless, hostOnly := b.bundle("Ed25519", "web"), b.bundle("P-256", ""), b.bundle("P-256", "", "web.example")
	refused(t, put("default_tls_container_ref", edwards), 400, "Could not retrieve certificate: "+edwards)
	refused(t, put("default_tls_container_ref", nameless), 400, "No CN or DNSName(s) found in certificate. The certificate is invalid.")
	refused(t, put("sni_container_refs", []string{hostOnly, nameless}), 400, "Could not retrieve certificate: "+nameless)
	refused(t, put("default_tls_container_ref", hostOnly), 200, "")
	b.SetOctaviaVersion("2.24")
	refused(t, put("default_tls_container_ref", hostOnly), 400, "Could not retrieve certificate: "+hostOnly)
}

func TestOctaviaCreate_RefusalLeavesPort(t *testing.T) {
	for name, tt := range map[string]struct {
		spoil func(b *balancing, tree simulator.Attributes)
		ports int
	}{
		"a certificate": {func(b *balancing, tree simulator.Attributes) {
			tree["listeners"] = b.twoPorts(b.bundle("Ed25519", "web"))["listeners"]
		}, 1},
		"the quota of members":        {func(b *balancing, _ simulator.Attributes) { b.SetLoadBalancerQuota("", "member", 1) }, 1},
		"the quota of listeners":      {func(b *balancing, _ simulator.Attributes) { b.SetLoadBalancerQuota("", "listener", 0) }, 1},
		"the driver":                  {func(_ *balancing, tree simulator.Attributes) { tree["provider"] = "ovn" }, 1},
		"the quota of load balancers": {func(b *balancing, _ simulator.Attributes) { b.SetLoadBalancerQuota("", "load_balancer", 0) }, 0},
	} {
		b := newBalancing(t, simulator.Options{})
		tree := b.tree("web")
		tt.spoil(b, tree)
		got := b.call("POST", "/loadbalancers", object{"loadbalancer": tree})
		if got.status < 400 || len(b.LoadBalancers()) != 0 || len(b.Ports()) != tt.ports {
			t.Errorf("%s: got %d and %d ports, want a refusal and %d", name, got.status, len(b.Ports()), tt.ports)
		}
	}
}

func TestHAProxy_RefusedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		good, weak := b.bundle("P-256", "web"), b.bundle("RSA 1024", "web")
		lb := b.AddLoadBalancer(b.twoPorts(good))
		use := func(ref string) {
			b.write("PUT", "/listeners/"+lb.Listeners[1].ID, object{"listener": object{"default_tls_container_ref": ref}})
		}
		serves := func(member string) {
			t.Helper()
			got := b.ServedLoadBalancer(lb.ID)
			if got.Listeners[1].TLSContainerRef != good || len(got.Pools[0].Members) != 1 || got.Pools[0].Members[0].Address != member {
				t.Errorf("served: got %+v, want the good certificate and member %s", got, member)
			}
		}
		time.Sleep(time.Minute)
		use(weak)
		b.notActive(lb.ID, "80 443")
		if got := b.LoadBalancer(lb.ID); got.Listeners[1].TLSContainerRef != weak || !got.Updated.After(lb.Updated) {
			t.Errorf("shown: got %+v, want the weak certificate and a later updated_at", got)
		}
		b.setMembers(lb.Pools[0], "10.0.0.102")
		b.notActive(lb.ID, "plain/10.0.0.102")
		serves("10.0.0.101")
		use(good)
		b.notActive(lb.ID, "plain/10.0.0.102")
		serves("10.0.0.102")

		use(weak)
		b.write("PUT", "/loadbalancers/"+lb.ID+"/failover", nil)
		b.notActive(lb.ID, "")
		if got := b.ServedLoadBalancer(lb.ID); len(got.Listeners) != 0 || b.LoadBalancer(lb.ID).Listeners[0].OperatingStatus != "ERROR" {
			t.Errorf("after a failover: got %+v served, want nothing", got)
		}
		b.write("DELETE", "/listeners/"+lb.Listeners[1].ID, nil)
		if got := b.ServedLoadBalancer(lb.ID); len(got.Listeners) != 1 {
			t.Errorf("without the listener: got %+v served, want port 80", got)
		}
		if got := b.AddLoadBalancer(b.twoPorts(weak)); got.ProvisioningStatus != "ERROR" || got.Listeners[0].ProvisioningStatus != "ERROR" {
			t.Errorf("created with the key: got %+v, want ERROR", got)
		}
	})
}

func TestHAProxy_Ciphers(t *testing.T) {
	for ciphers, want := range map[string]string{
		"ECDHE-RSA-AES128-GCM-SHA256": "", "TYPO:AES256-SHA": "", "ECDHE+AESGCM:!aNULL": "",
		"ECDHE-RSA-AES128-GCM-SHA265": "80 443", "TLS_AES_256_GCM_SHA384": "80 443", "!HIGH": "80 443",
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBalancing(t, simulator.Options{})
			lb := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
			b.write("PUT", "/listeners/"+lb.Listeners[1].ID, object{"listener": object{"tls_ciphers": ciphers}})
			b.notActive(lb.ID, want)
		})
	}
}

func TestHAProxy_NoDefaultCertificate(t *testing.T) {
	b := newBalancing(t, simulator.Options{})
	lb := b.AddLoadBalancer(simulator.Attributes{"vip_subnet_id": b.subnet})
	b.AddListener(lb.ID, simulator.Attributes{"protocol": "TERMINATED_HTTPS", "protocol_port": 443, "sni_container_refs": []string{b.bundle("P-256", "web")}})
	if got := b.ServedLoadBalancer(lb.ID).Listeners; len(got) != 1 || len(got[0].SNIContainerRefs) != 0 {
		t.Errorf("got %+v, want a listener without certificates", got)
	}
}

func TestAmphora_FailedChange(t *testing.T) {
	named := func(kind string) object { return object{kind: object{"name": "plain"}} }
	for _, tt := range []struct {
		method, path string
		body         object
		want         string
	}{
		{"PUT", "/loadbalancers/{balancer}", named("loadbalancer"), "balancer 80 443"},
		{"PUT", "/listeners/{listener}", named("listener"), "80 443"},
		{"DELETE", "/listeners/{listener}", nil, "80"},
		{"PUT", "/pools/{pool}", named("pool"), "443 plain"},
		{"DELETE", "/pools/{pool}", nil, "443 plain"},
		{"PUT", "/healthmonitors/{monitor}", named("healthmonitor"), "443 plain/monitor"},
		{"DELETE", "/pools/{pool}/members/{member}", nil, "443 plain/10.0.0.101"},
		{"PUT", "/pools/{pool}/members", object{"members": []any{memberAt("10.0.0.101"), memberAt("10.0.0.102")}}, "plain/10.0.0.101 plain/10.0.0.102"},
	} {
		for cause, spoil := range map[string]func(*simulator.Cloud, string){"dead": (*simulator.Cloud).KillAmphora, "no agent": (*simulator.Cloud).StopAmphoraAgent, "once": (*simulator.Cloud).FailLoadBalancerChange} {
			t.Run(tt.method+tt.path+"/"+cause, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newBalancing(t, simulator.Options{})
					lb := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
					p := lb.Pools[0]
					spoil(b.Cloud, lb.ID)
					ids := strings.NewReplacer("{balancer}", lb.ID, "{listener}", lb.Listeners[0].ID, "{pool}", p.ID, "{monitor}", p.Monitor.ID, "{member}", p.Members[0].ID)
					b.write(tt.method, ids.Replace(tt.path), tt.body)
					b.notActive(lb.ID, tt.want)
				})
			})
		}
	}
}

func TestAmphora_TagWithoutAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		lb := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
		b.StopAmphoraAgent(lb.ID)
		b.write("PUT", "/loadbalancers/"+lb.ID, object{"loadbalancer": object{"tags": []string{"mine"}}})
		b.notActive(lb.ID, "balancer 80 443")
		if got := b.ServedLoadBalancer(lb.ID); got.OperatingStatus != "ONLINE" || len(got.Tags) != 1 || len(got.Listeners) != 2 {
			t.Errorf("got %+v, want it to show the tag and to serve both ports", got)
		}
		b.write("PUT", "/loadbalancers/"+lb.ID+"/failover", nil)
		b.notActive(lb.ID, "")
	})
}

func TestAmphora_OnlyFailoverHeals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		b.SetLoadBalancerPace(simulator.LoadBalancerPace{Unreachable: time.Minute})
		lb := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
		time.Sleep(time.Minute)
		b.KillAmphora(lb.ID)
		if got := b.LoadBalancer(lb.ID); got.OperatingStatus != "ONLINE" || !got.Updated.Equal(lb.Updated) || len(b.ServedLoadBalancer(lb.ID).Listeners) != 0 {
			t.Errorf("got %+v, want it to look as before and to serve nothing", got)
		}
		for range 2 {
			b.setMembers(lb.Pools[0], "10.0.0.102")
			if got := b.LoadBalancer(lb.ID).ProvisioningStatus; got != "PENDING_UPDATE" {
				t.Errorf("while the worker tries: got %s", got)
			}
			time.Sleep(10 * time.Minute)
			b.notActive(lb.ID, "plain/10.0.0.102")
		}
		b.write("PUT", "/loadbalancers/"+lb.ID+"/failover", nil)
		b.notActive(lb.ID, "")
		if got := b.ServedLoadBalancer(lb.ID); got.Pools[0].Members[0].Address != "10.0.0.102" {
			t.Errorf("after a failover: got %+v", got)
		}
	})
}

func TestFailLoadBalancerChange_OnePart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		lb := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
		b.FailLoadBalancerChange(lb.Pools[1].Members[0].ID)
		for _, step := range []struct {
			pool int
			want string
		}{{0, ""}, {1, "tls/10.0.0.101"}, {1, ""}} {
			b.setMembers(lb.Pools[step.pool], "10.0.0.101")
			b.notActive(lb.ID, step.want)
		}
	})
}

func TestMember_OnlineBeforeFirstCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		lb := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			if got := b.LoadBalancer(lb.ID).Pools[0].Members[1].OperatingStatus; got != want {
				t.Errorf("after %v more: got %s, want %s", d, got, want)
			}
		}
		b.SetBackendAnswers("10.0.0.102", 0, false)
		b.setMembers(lb.Pools[0], "10.0.0.101", "10.0.0.102")
		after(17*time.Second, "ONLINE")
		after(time.Second, "ERROR")
		if got := b.LoadBalancer(lb.ID); got.OperatingStatus != "DEGRADED" || !got.Updated.Equal(time.Now()) {
			t.Errorf("got %s, updated at %v; want DEGRADED and now", got.OperatingStatus, got.Updated)
		}
		b.SetBackendAnswers("10.0.0.102", 0, true)
		after(17*time.Second, "ERROR")
		after(time.Second, "ONLINE")
		b.SetBackendAnswers("10.0.0.102", 30080, false)
		after(27*time.Second, "ONLINE")
		after(time.Second, "ERROR")
	})
}

func TestAmphora_StatisticsNeedClientsAndLife(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(c *simulator.Cloud, id string)
		want   int
	}{
		"no agent":      {(*simulator.Cloud).StopAmphoraAgent, 6},
		"ERROR":         {func(c *simulator.Cloud, id string) { c.SetLoadBalancerStatus(id, "ERROR") }, 6},
		"no heartbeats": {(*simulator.Cloud).StopAmphoraHeartbeats, 0},
		"dead":          {(*simulator.Cloud).KillAmphora, 0},
		"idle":          {func(c *simulator.Cloud, id string) { c.SetLoadBalancerIdle(id, true) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBalancing(t, simulator.Options{})
				id := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web"))).ID
				b.call("GET", "/loadbalancers/"+id+"/stats", nil)
				tt.change(b.Cloud, id)
				time.Sleep(time.Minute)
				if got := at(b.call("GET", "/loadbalancers/"+id+"/stats", nil).body, "stats", "total_connections"); fmt.Sprint(got) != fmt.Sprint(tt.want) {
					t.Errorf("got %v connections in a minute, want %d", got, tt.want)
				}
			})
		})
	}
}
