package openstack

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// withCredential returns a client that logs in with a new application credential.
func withCredential(t *testing.T, simulated *simulator.Cloud, spec simulator.ApplicationCredentialSpec) *Client {
	t.Helper()
	credential := simulated.AddApplicationCredential(spec)
	return loggedIn(t, simulated, config.Global{ApplicationCredentialID: credential.ID, ApplicationCredentialSecret: credential.Secret})
}

func loggedIn(t *testing.T, simulated *simulator.Cloud, account config.Global) *Client {
	t.Helper()
	account.AuthURL = simulator.IdentityURL(simulator.Endpoint)
	client, err := New(account, Options{Transport: simulated.Transport()})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// wantDenied checks that err is a denial whose text has all parts, and none of those that begin with "!".
func wantDenied(t *testing.T, err error, parts ...string) {
	t.Helper()
	if !errors.Is(err, cloud.ErrDenied) {
		t.Fatalf("got %v, want cloud.ErrDenied", err)
	}
	for _, part := range parts {
		if text, absent := strings.CutPrefix(part, "!"); strings.Contains(err.Error(), text) == absent {
			t.Errorf("got %q, want %q", err, part)
		}
	}
}

func TestDenial_MissingRole(t *testing.T) {
	const absent = "00000000-0000-4000-8000-000000000000"
	for name, c := range map[string]struct {
		role string
		call func(context.Context, *Client) error
	}{
		"list load balancers": {"load-balancer_member", func(ctx context.Context, c *Client) error {
			_, err := c.LoadBalancers(ctx, cloudapi.BalancerQuery{})
			return err
		}},
		"delete a load balancer": {"load-balancer_member", func(ctx context.Context, c *Client) error {
			return c.DeleteLoadBalancer(ctx, absent, true)
		}},
		"list certificates": {"creator", func(ctx context.Context, c *Client) error {
			_, err := c.StoredCertificates(ctx, "")
			return err
		}},
		"store a certificate": {"creator", func(ctx context.Context, c *Client) error {
			_, err := c.StoreCertificate(ctx, tree.Certificate{Name: "web"}, []byte("p12"))
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			old := simulator.New(simulator.Options{LegacyPolicy: true})
			member := simulator.ApplicationCredentialSpec{Roles: []string{"member"}}
			wantDenied(t, c.call(t.Context(), withCredential(t, old, member)),
				"requires the role "+c.role+" up to OpenStack 2024.2,", "have only member, reader", "without --role")

			old.AddUser(simulator.UserSpec{Name: "plain", Password: "secret", ProjectName: "demo"})
			wantDenied(t, c.call(t.Context(), loggedIn(t, old, config.Global{Username: "plain", Password: "secret", TenantName: "demo"})),
				"requires the role "+c.role, "ask your OpenStack administrator", "!--role")

			for what, client := range map[string]*Client{
				"all roles, old policy": withCredential(t, old, simulator.ApplicationCredentialSpec{}),
				"member, new policy":    withCredential(t, simulator.New(simulator.Options{}), member),
			} {
				if err := c.call(t.Context(), client); errors.Is(err, cloud.ErrDenied) {
					t.Errorf("%s: %v", what, err)
				}
			}
		})
	}
}

func TestDenial_Reader(t *testing.T) {
	client := withCredential(t, simulator.New(simulator.Options{}), simulator.ApplicationCredentialSpec{Roles: []string{"reader"}})
	_, err := client.StoredCertificates(t.Context(), "")
	wantDenied(t, err, "member from OpenStack 2025.1", "have only reader")
}

// A 403 that no role of a member would end does not ask for one.
func TestDenial_NoRoleMissing(t *testing.T) {
	simulated := simulator.New(simulator.Options{})
	subnet := simulated.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}}).SubnetIDs[0]
	client := withCredential(t, simulated, simulator.ApplicationCredentialSpec{})
	created, err := client.CreateLoadBalancer(t.Context(), tree.Balancer{Name: "web", VIP: tree.VIP{SubnetID: subnet}})
	if err != nil {
		t.Fatal(err)
	}
	wantDenied(t, client.FailoverLoadBalancer(t.Context(), created.ID), "!role")

	simulated.AddUser(simulator.UserSpec{Name: "other", Password: "secret", ProjectName: "other", Roles: []string{"member", "Load-Balancer_Member"}})
	other := loggedIn(t, simulated, config.Global{Username: "other", Password: "secret", TenantName: "other"})
	wantDenied(t, other.DeleteLoadBalancer(t.Context(), created.ID, true), "!role")
}

func TestDenial_AccessRules(t *testing.T) {
	unset := map[string]string{"compute": ""}
	for name, c := range map[string]struct {
		options simulator.Options
		path    string
		want    []string
	}{
		"no rule":                    {simulator.Options{}, "/**v2.1/flavors", []string{"do not allow this call", "!service_type"}},
		"prefix":                     {simulator.Options{Mounted: true}, "/v2.1/servers", []string{"path prefix /compute,", "manifests/examples"}},
		"no service_type":            {simulator.Options{ServiceTypes: unset}, "/**v2.1/servers", []string{"service_type", "!prefix"}},
		"no service_type, old rules": {simulator.Options{ServiceTypes: unset}, "/v2.1/{what}", []string{"service_type"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulated := simulator.New(c.options)
			rules := []simulator.AccessRule{{Service: "compute", Method: "GET", Path: c.path}}
			err := withCredential(t, simulated, simulator.ApplicationCredentialSpec{AccessRules: rules}).Readable(t.Context())
			wantDenied(t, err, append(c.want, "without access rules")...)

			if err := withCredential(t, simulated, simulator.ApplicationCredentialSpec{}).Readable(t.Context()); err != nil {
				t.Errorf("without access rules: %v", err)
			}
		})
	}
}

// The rules are not blamed for a credential that is gone.
func TestDenial_DeletedCredential(t *testing.T) {
	simulated := simulator.New(simulator.Options{})
	spec := simulator.ApplicationCredentialSpec{Name: "underlay", AccessRules: []simulator.AccessRule{{Service: "compute", Method: "GET", Path: "/**"}}}
	client := withCredential(t, simulated, spec)
	if err := client.Readable(t.Context()); err != nil {
		t.Fatal(err)
	}
	simulated.AddApplicationCredential(spec) // replaces it
	wantDenied(t, client.Readable(t.Context()), "/auth/tokens", "!access rules")
}

// Calls that the rules bar cost one login in five minutes, and a revoked token is still replaced at once.
func TestDenial_AccessRulesCauseFewLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		simulated := simulator.New(simulator.Options{})
		client := withCredential(t, simulated, simulator.ApplicationCredentialSpec{
			AccessRules: []simulator.AccessRule{{Service: "network", Method: "GET", Path: "/**"}},
		})
		for range 29 * 12 {
			wantDenied(t, client.Readable(t.Context()), "access rules")
			_, err := client.StoredCertificates(t.Context(), "")
			wantDenied(t, err, "access rules")
			time.Sleep(5 * time.Second)
		}
		logins := slices.DeleteFunc(simulated.Calls(), func(call simulator.Call) bool { return call.Service != "identity" })
		if len(logins) != 2+5 {
			t.Errorf("got %d logins in 29 minutes, want 7", len(logins))
		}
		simulated.ExpireTokens()
		if err := client.Check(t.Context()); err != nil {
			t.Errorf("an allowed call with a revoked token: %v", err)
		}
	})
}

func TestOctavia_CertificateRefusalExplained(t *testing.T) {
	for version, want := range map[string]bool{"2.26": true, "2.27": false} {
		simulated := simulator.New(simulator.Options{OctaviaVersion: version})
		subnet := simulated.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"192.0.2.0/24"}}).SubnetIDs[0]
		id := simulated.AddLoadBalancer(simulator.Attributes{"vip_subnet_id": subnet}).ID
		_, err := withCredential(t, simulated, simulator.ApplicationCredentialSpec{}).CreateListener(t.Context(), id, "", tree.Listener{
			Protocol: tree.TerminatedHTTPS, Port: 443, Settings: tree.ListenerSettings{DefaultTLSContainerRef: new("unreadable")},
		})
		if !errors.Is(err, cloud.ErrInvalid) || strings.Contains(err.Error(), "log in with a password") != want {
			t.Errorf("%s: got %v", version, err)
		}
	}
}
