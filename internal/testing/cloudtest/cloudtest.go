// Package cloudtest connects a test to a simulated OpenStack in its own process, without a socket.
//
//	cloud := cloudtest.New(simulator.Options{})
//	server := cloud.Boot("node-1")
//	client := cloudtest.Client(t, cloud, openstack.New, openstack.Options{})
//
// Within testing/synctest, its time is virtual. Package kubetest has the Kubernetes side, and package
// world a whole cluster with the product's processes.
package cloudtest

import (
	"net/http"
	"strings"
	"testing"

	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	simulator "underlay/sandbox/openstack"
)

// Cloud is a simulated OpenStack as clusters find it: a network of nodes behind a router to an external
// network.
type Cloud struct {
	*simulator.Cloud
	Nodes, External simulator.Network
	RouterID        string
}

// New makes a cloud without servers. subnets are those of the nodes; default 10.0.0.0/16.
func New(options simulator.Options, subnets ...string) *Cloud {
	if len(subnets) == 0 {
		subnets = []string{"10.0.0.0/16"}
	}
	c := &Cloud{Cloud: simulator.New(options)}
	c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: subnets})
	c.External = c.AddNetwork(simulator.NetworkSpec{Name: "public", Subnets: []string{"203.0.113.0/24"}, External: true})
	c.RouterID = c.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: c.Nodes.SubnetIDs, ExternalNetworkID: c.External.ID})
	return c
}

// Boot adds an ACTIVE server on the network of the nodes.
func (c *Cloud) Boot(name string) simulator.Server {
	return c.AddServer(simulator.ServerSpec{Name: name, Networks: []simulator.NIC{{NetworkID: c.Nodes.ID}}})
}

// Simulated is a Cloud, or a bare *simulator.Cloud.
type Simulated interface {
	CloudConf(baseURL string) string
	Transport() http.RoundTripper
}

// Config reads the cloud.conf of a cloud with more lines: first of [Global], then whole sections.
func Config(t testing.TB, cloud Simulated, lines ...string) *config.Config {
	t.Helper()
	text := cloud.CloudConf(simulator.Endpoint) + strings.Join(lines, "\n") + "\n"
	cfg, report := config.Read(strings.NewReader(text), "cloud.conf", config.Env{})
	if err := report.Err(); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// Client makes a client of a cloud by openstack.New or session.New. lines are more of [Global], such as
// other credentials.
func Client[C any](t testing.TB, cloud Simulated, newClient func(config.Global, session.Options) (C, error), options session.Options, lines ...string) C {
	t.Helper()
	if options.Transport == nil {
		options.Transport = cloud.Transport()
	}
	client, err := newClient(Config(t, cloud, lines...).Global, options)
	if err != nil {
		t.Fatal(err)
	}
	return client
}
