package advice

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/migration"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

var (
	thisCluster = owner.Cluster{Name: clusterName, UID: clusterID}
	// lostCluster no longer exists.
	lostCluster = owner.Cluster{Name: "green", UID: "7d1f3c52-9a4e-4a43-8a43-f0c4f2b0a222"}
	apiService  = owner.Service{Namespace: namespace, Name: "api"}
)

// balancerRows are for the events about Services, and for what explain prints about them.
var balancerRows = []row{
	{name: "floating IP that stays after its Service", steps: []string{"floating ip delete"}, create: func(w *world) problem {
		w.startManager()
		address := w.keptFloatingIP(thisCluster)
		w.expose("api", func(s *v1.Service) { s.Spec.LoadBalancerIP = address })
		w.await("api is served", func() bool { return w.serves("api", 80) })
		w.must(w.api.CoreV1().Services(namespace).Delete(w.t.Context(), "api", metav1.DeleteOptions{}))
		return problem{
			message: w.withManual(w.event("FloatingIPKept")), values: map[string][]string{"ADDRESS": {address}},
			ended: func() bool { return w.floatingIP(address).ID == "" }, noChoice: true,
		}
	}},
	{name: "floating IP on a load balancer of a lost cluster", steps: []string{"floating ip unset --port"}, create: func(w *world) problem {
		name := lostCluster.BalancerName(apiService)
		b := w.cloud.AddLoadBalancer(simulator.Attributes{
			"name": name, "description": lostCluster.BalancerDescription(apiService), "tags": []string{name, lostCluster.Tag()}, "vip_subnet_id": w.cloud.Nodes.SubnetIDs[0],
		})
		address := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: b.VIPPortID, Description: lostCluster.FloatingIPDescription(apiService)}).Address
		w.startManager()
		w.expose("api", func(s *v1.Service) { s.Spec.LoadBalancerIP = address })
		condition := func() string {
			conditions := kubetest.Get(w.t, w.api.CoreV1().Services(namespace), "api").Status.Conditions
			if ready := meta.FindStatusCondition(conditions, loadbalancer.ConditionReady); ready != nil {
				return ready.Message
			}
			return ""
		}
		w.pass(tick)
		return problem{message: w.withManual(condition), values: map[string][]string{"ADDRESS": {address}}, ended: func() bool { return w.serves("api", 80) }, noChoice: true}
	}},
	{name: "load balancer that serves but accepts no update", says: "to repair it manually", create: func(w *world) problem {
		w.startManager("disable-auto-replace=true")
		w.cloud.StopAmphoraAgent(w.balancer("web").ID)
		w.changeService("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: "admin", Port: 81}) })
		return problem{message: w.event("does not accept updates", "otherwise")}
	}},
	{name: "listener that allows other clients", says: "reverts manual changes", create: func(w *world) problem {
		w.startManager()
		w.expose("api", nil)
		w.await("api is served", func() bool { return w.serves("api", 80) })
		w.pass(tick)
		return w.blockedClients()
	}},
	{name: "listener that allows other clients, without a controller manager", steps: []string{"listener unset --wait --allowed-cidrs"}, create: func(w *world) problem {
		w.startManager()
		w.expose("api", nil)
		w.await("api is served", func() bool { return w.serves("api", 80) })
		w.pass(tick)
		w.stopManager()
		return w.blockedClients(&migration.Workload{Program: migration.ControllerManager, Kind: migration.Deployment})
	}},
	{name: "old certificate that Underlay may not delete", steps: []string{"openstack secret delete"}, create: leftoverCertificate},
	{name: "security group that is no longer managed", steps: []string{"add your own rules", "port unset --security-group", "delete the group"}, create: leftoverGroup},
	{name: "security group with Neutron's default rules", steps: []string{"Allow the traffic", "security group rule delete"}, create: groupWithDefaultRules},
}

// blockedClients makes the listener of the Service api allow only a client that does not exist. explain knows of the
// workloads.
func (w *world) blockedClients(workloads ...*migration.Workload) problem {
	reader := w.reader()
	reader.Workloads = workloads
	w.cloud.EditLoadBalancer(w.balancer("api").Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []string{"10.9.9.9/32"}})
	return problem{
		message: func() string { return w.brokenHop(reader.Service(w.t.Context(), namespace, "api")) },
		ended:   func() bool { return w.serves("api", 80) }, noChoice: true,
	}
}

// keptFloatingIP allocates a floating IP that a cluster has kept for the Service api, and returns its address.
func (w *world) keptFloatingIP(cluster owner.Cluster) string {
	return w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: cluster.KeptFloatingIPDescription(apiService)}).Address
}

func leftoverCertificate(w *world) problem {
	secrets := w.api.CoreV1().Secrets(namespace)
	kubetest.Create(w.t, secrets, &v1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "tls"}, Type: v1.SecretTypeTLS, Data: w.newCertificate()})
	w.startManager()
	w.expose("api", func(s *v1.Service) {
		s.Annotations[spec.Prefix+"tls-secrets"], s.Spec.Ports[0].Port = "tls", 443
	})
	w.await("api is served", func() bool { return w.serves("api", 443) })
	old := w.balancer("api").Listeners[0].TLSContainerRef
	w.keep("the Service api", func() bool {
		return w.serves("api", 443) && w.hasSecret(w.balancer("api").Listeners[0].TLSContainerRef)
	})
	w.refuse("DELETE /v1/secrets/*", http.StatusForbidden)
	kubetest.Update(w.t, secrets, "tls", func(s *v1.Secret) { s.Data = w.newCertificate() })
	return problem{message: w.withManual(w.event("CertificateLeft", old)), values: map[string][]string{"URL": {old}}, ended: func() bool { return !w.hasSecret(old) }, noChoice: true}
}

func (w *world) hasSecret(ref string) bool {
	_, id, _ := strings.Cut(ref, "/secrets/")
	return w.send(barbican, http.MethodGet, "secrets/"+id, nil, nil) == nil
}

// newCertificate returns the data of a TLS Secret.
func (w *world) newCertificate() map[string][]byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	w.must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"shop.example"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 3, 0)}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	w.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	w.must(err)
	return map[string][]byte{
		v1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
		v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}
}

// leftoverGroup turns manage-security-groups off.
func leftoverGroup(w *world) problem {
	w.startManager()
	w.stopManager()
	w.runManager()
	isOfService := func(g simulator.SecurityGroupState) bool { return strings.HasPrefix(g.Name, "lb-sg-") }
	group := lists.First(w.cloud.SecurityGroups(), isOfService).ID
	return problem{
		message: w.withManual(w.event(spec.SecurityGroupStays)),
		ended:   func() bool { return !slices.ContainsFunc(w.cloud.SecurityGroups(), isOfService) },
		values:  map[string][]string{"GROUP": {group}, "PORT": w.nodePorts()},
		byHand: map[string]func(){
			"add your own rules": func() {
				w.cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix("10.0.0.0/16"), Protocol: "tcp", PortMin: 30000, PortMax: 32767})
			},
			"delete the group": func() { w.run("openstack security group delete " + group) },
		},
	}
}

// groupWithDefaultRules restricts the nodes' egress, and gives the Service's group the rules that release 0.8.0 left in it.
func groupWithDefaultRules(w *world) problem {
	w.startManager()
	group := func(prefix string) *simulator.SecurityGroupState {
		return lists.First(w.cloud.SecurityGroups(), func(g simulator.SecurityGroupState) bool { return strings.HasPrefix(g.Name, prefix) })
	}
	egressRules := func(prefix string) []simulator.SecurityRuleState {
		return lists.Filter(group(prefix).Rules, func(r simulator.SecurityRuleState) bool { return r.Direction == "egress" })
	}
	allowEgress := func(prefix, family string, remote any) {
		w.must(w.send(neutron, http.MethodPost, "security-group-rules", map[string]any{"security_group_rule": map[string]any{
			"security_group_id": group(prefix).ID, "direction": "egress", "ethertype": family, "remote_ip_prefix": remote,
		}}, nil))
	}
	for _, r := range egressRules("default") {
		w.must(w.send(neutron, http.MethodDelete, "security-group-rules/"+r.ID, nil, nil))
	}
	allowEgress("lb-sg-", "IPv4", nil)
	allowEgress("lb-sg-", "IPv6", nil)
	return problem{
		message: w.withManual(w.event(spec.DefaultRulesKept)), ended: func() bool { return len(egressRules("lb-sg-")) == 0 }, noChoice: true,
		values: map[string][]string{"RULE": lists.Map(egressRules("lb-sg-"), func(r simulator.SecurityRuleState) string { return r.ID })},
		byHand: map[string]func(){"Allow the traffic": func() { allowEgress("default", "IPv4", "10.0.0.0/8") }},
	}
}

func (w *world) nodePorts() []string {
	return []string{w.servers[firstNode].PortIDs[0], w.servers[secondNode].PortIDs[0], w.servers[healthyNode].PortIDs[0]}
}

// networkRows are for the events about pod routes.
var networkRows = []row{
	{name: "route of another cluster", steps: []string{"router remove route"}, create: conflictingRoute},
	{name: "address pair for the cluster CIDR removed", steps: []string{"port set --allowed-address"}, create: func(w *world) problem {
		port := w.servers[firstNode].PortIDs[0]
		w.cloud.SetAddressPairs(port, simulator.AddressPairState{IPAddress: clusterCIDR.String()})
		w.startManager()
		w.pass(time.Minute)
		w.cloud.SetAddressPairs(port)
		return problem{message: w.event("AddressPairRemoved"), noChoice: true, ended: func() bool {
			return slices.ContainsFunc(w.cloud.Port(port).AllowedAddressPairs, func(p simulator.AddressPairState) bool { return p.IPAddress == clusterCIDR.String() })
		}}
	}},
}

// addForeignRoute routes a CIDR to a new server that is not a node, and returns the server's ID.
func (w *world) addForeignRoute(cidr string) string {
	server := w.cloud.Boot("foreign")
	w.cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: cidr})
	w.cloud.SetRoutes(w.cloud.RouterID, append(w.cloud.Router(w.cloud.RouterID).Routes, simulator.RouteState{Destination: cidr, NextHop: server.Addresses[0]}))
	return server.ID
}

func conflictingRoute(w *world) problem {
	w.addForeignRoute(podCIDR(0))
	routes := w.cloud.Router(w.cloud.RouterID).Routes
	message := w.withManual(w.event("would conflict"), "=CIDR", "="+podCIDR(0), "ADDRESS", routes[len(routes)-1].NextHop, "ROUTER", w.cloud.RouterID)
	w.startManager()
	return problem{message: message, ended: func() bool { return w.hasRoute(podCIDR(0), firstNode) }, noChoice: true}
}
