package handover_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/commands/cleanup"
	"underlay/cli/leftovers"
	"underlay/cli/snapshot"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

const internalKey = "service.beta.kubernetes.io/openstack-internal-load-balancer"

// serve creates a Service in the namespace shop, and gives the controller manager its time. Annotations come in pairs.
func (c *cluster) serve(name string, port int32, annotations ...string) {
	s := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Annotations: map[string]string{}},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Name: "main", Port: port}}},
	}
	for pair := range slices.Chunk(annotations, 2) {
		if pair[0] != internalKey {
			pair[0] = spec.Prefix + pair[0]
		}
		s.Annotations[pair[0]] = pair[1]
	}
	kubetest.Create(c.T, c.kube.CoreV1().Services("shop"), s)
	pass(45 * time.Second)
}

func (c *cluster) service(name string) *v1.Service {
	return kubetest.Get(c.T, c.kube.CoreV1().Services("shop"), name)
}

func (c *cluster) edit(name string, change func(*v1.Service)) {
	kubetest.Update(c.T, c.kube.CoreV1().Services("shop"), name, change)
}

func (c *cluster) address(name string) string    { return spec.ShownAddress(c.service(name)) }
func (c *cluster) balancerID(name string) string { return spec.BalancerID(c.service(name)) }

func (c *cluster) forget(names ...string) {
	for _, name := range names {
		c.check(c.kube.CoreV1().Services("shop").Delete(c.Context(), name, metav1.DeleteOptions{}))
	}
	pass(time.Minute)
}

// restore puts Services back as they were, status and all, under a new process.
func (c *cluster) restore(backup ...*v1.Service) {
	c.stop()
	for _, s := range backup {
		_ = c.kube.Tracker().Delete(v1.SchemeGroupVersion.WithResource("services"), s.Namespace, s.Name) // if it is there
		c.check(c.kube.Tracker().Add(s))
	}
	c.start()
	pass(2 * time.Minute)
}

// issue creates the Secret tls.
func (c *cluster) issue() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.check(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"shop.example"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(1, 0, 0)}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	c.check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	c.check(err)
	kubetest.Create(c.T, c.kube.CoreV1().Secrets("shop"), &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "tls"}, Type: v1.SecretTypeTLS, Data: map[string][]byte{
			v1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
			v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		},
	})
}

func readProject(ctx context.Context, client *openstack.Client) (leftovers.Project, error) {
	return cleanup.ReadProject(ctx, snapshot.New(snapshot.Options{Cloud: client, Whole: true, Fresh: true}))
}

// cleanUp removes what underlay cleanup finds of the cluster, by its ID and by its name.
func (c *cluster) cleanUp() {
	client := c.client(c.cloud.Transport())
	project, err := readProject(c.Context(), client)
	c.check(err)
	remover := leftovers.NewRemover(client)
	for _, job := range slices.Concat(leftovers.Find(project, leftovers.Selector{UID: c.uid, Name: c.name}).Phases()...) {
		for _, s := range job.Steps {
			c.check(remover.Apply(c.Context(), job, s))
		}
	}
}

// behind returns the members that get requests for an address and a port.
func (fx *fixture) behind(address string, port int) (members []simulator.MemberState) {
	for _, b := range fx.cloud.LoadBalancers() {
		if b.VIPAddress != address && !slices.ContainsFunc(fx.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool { return f.Address == address && f.PortID == b.VIPPortID }) {
			continue
		}
		for _, l := range b.Listeners {
			for _, pool := range b.Pools {
				if l.Port == port && pool.ID == l.DefaultPoolID {
					members = append(members, pool.Members...)
				}
			}
		}
	}
	return members
}

// admits reports whether a managed security group lets the load balancer reach a member.
func (fx *fixture) admits(m simulator.MemberState) bool {
	fx.joining.Lock()
	defer fx.joining.Unlock()
	for _, server := range slices.Concat(fx.old.servers, fx.next.servers) {
		if server.Addresses[0] == m.Address {
			return len(fx.cloud.Port(server.PortIDs[0]).SecurityGroups) > 1
		}
	}
	return false
}

// request checks five times a second that an address and port lead to members which admit it, until the returned
// function is called.
func (fx *fixture) request(address string, port int) (stop func()) {
	ctx, cancel := context.WithCancel(fx.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			if members := fx.behind(address, port); len(members) == 0 || slices.ContainsFunc(members, func(m simulator.MemberState) bool { return !fx.admits(m) }) {
				fx.Errorf("a request to %s:%d is lost: the members are %+v", address, port, members)
				return
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// wantServed checks that a Service shows an address, which leads to its NodePort on exactly the cluster's nodes.
func (c *cluster) wantServed(name, address string) {
	c.Helper()
	port := c.service(name).Spec.Ports[0]
	var got, want []string
	for _, m := range c.behind(address, int(port.Port)) {
		got = append(got, fmt.Sprint(m.Address, ":", m.Port))
	}
	for _, server := range c.servers {
		want = append(want, fmt.Sprint(server.Addresses[0], ":", port.NodePort))
	}
	slices.Sort(got)
	if slices.Sort(want); c.address(name) != address || !slices.Equal(got, want) {
		c.Errorf("Service %s shows %q, and %s leads to %v; want %v", name, c.address(name), address, got, want)
	}
}

// wantQuiet checks that nobody writes to the cloud for some minutes.
func (fx *fixture) wantQuiet() {
	fx.Helper()
	fx.cloud.ResetCalls()
	pass(2 * time.Minute)
	for _, call := range fx.cloud.Calls() {
		if call.Method != http.MethodGet && call.Service != "identity" {
			fx.Errorf("at rest: %s %s", call.Method, call.Path)
		}
	}
}

// wantLeft does not count the addresses that a handover has replaced.
func (fx *fixture) wantLeft(balancers, addresses int) {
	fx.Helper()
	others := slices.DeleteFunc(fx.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool { return strings.Contains(f.Description, "(replaced)") })
	if len(fx.cloud.LoadBalancers()) != balancers || len(others) != addresses {
		fx.Errorf("got %d load balancers and the floating IPs %+v, want %d and %d", len(fx.cloud.LoadBalancers()), fx.cloud.FloatingIPs(), balancers, addresses)
	}
}
