package preflight_test

import (
	"strings"
	"testing"

	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

// loginWith logs in to the same project with exactly these roles.
func (p *project) loginWith(roles ...string) (userID string) {
	g := &p.Config.Global
	g.Username = "someone"
	return p.AddUser(simulator.UserSpec{Name: g.Username, Password: g.Password, ProjectName: g.TenantName, Roles: roles}).ID
}

// neighbor gives another project a network with a router.
func (p *project) neighbor(shared bool) simulator.Network {
	id := p.AddUser(simulator.UserSpec{Name: "neighbor", Password: "secret", ProjectName: "neighbor"}).ProjectID
	network := p.AddNetwork(simulator.NetworkSpec{Name: "theirs", Subnets: []string{"192.168.10.0/24"}, ProjectID: id, Shared: shared})
	p.AddRouter(simulator.RouterSpec{ID: theirRouter, Name: "theirs", SubnetIDs: network.SubnetIDs, ProjectID: id})
	return network
}

const theirRouter = "22222222-2222-4222-8222-222222222222"

func TestCheck_AdminGetsResultsOfMember(t *testing.T) {
	for want, change := range map[string]func(*testing.T, *project){
		"router ok":                          func(*testing.T, *project) {},
		"router fails none has an interface": func(_ *testing.T, p *project) { p.DetachSubnet(p.RouterID, p.Nodes.SubnetIDs[0]) },
		"router fails the project has no subnet": func(t *testing.T, p *project) {
			p.Cloud = &cloudtest.Cloud{Cloud: simulator.New(simulator.Options{})}
			p.Config = cloudtest.Config(t, p.Cloud)
		},
	} {
		t.Run(want, func(t *testing.T) {
			got := check(t, func(p *project) {
				change(t, p)
				p.neighbor(false)
				p.loginWith("admin", "member")
			})
			if !strings.Contains(got, "\n"+want) || strings.Contains(got, "theirs") || strings.Contains(got, "SUBNET") {
				t.Errorf("got%s", got)
			}
		})
	}
}

func TestCheck_AdminIsToldOfForeignRouter(t *testing.T) {
	for name, change := range map[string]func(*project){
		"warning on a shared network": func(p *project) { p.neighbor(true) },
		"warning on a named subnet":   func(p *project) { p.Subnet = p.neighbor(false).SubnetIDs[0] },
		"warning beside an own port": func(p *project) {
			p.AddPort(simulator.PortSpec{NetworkID: p.neighbor(false).ID, ProjectID: p.ProjectID()})
		},
		"fails as router-id": func(p *project) { p.neighbor(false); p.Config.Route.RouterID = theirRouter },
	} {
		t.Run(name, func(t *testing.T) {
			got := check(t, func(p *project) {
				p.DetachSubnet(p.RouterID, p.Nodes.SubnetIDs[0])
				change(p)
				p.loginWith("admin", "member")
			})
			if !strings.Contains(got, "\nrouter "+strings.Fields(name)[0]+" theirs belongs to another project") {
				t.Errorf("got%s", got)
			}
		})
	}
}

func TestCheck_LegacyRolesHaveTheirFix(t *testing.T) {
	for _, tc := range []struct{ roles, want string }{
		{"admin member reader load-balancer_member creator", "create underlay --role member --role reader --role load-balancer_member --role creator\n"},
		{"admin member", "# up to OpenStack 2024.2 it also needs: load-balancer_member, creator\n"},
		{"member creator", "openstack role add --user ID --project PROJECT load-balancer_member\n"},
		{"member load-balancer_member", "openstack role add --user ID --project PROJECT creator\n"},
	} {
		t.Run(tc.roles, func(t *testing.T) {
			var want string
			got := check(t, func(p *project) {
				p.Cloud = cloudtest.New(simulator.Options{LegacyPolicy: true})
				p.Config, want = cloudtest.Config(t, p.Cloud), strings.ReplaceAll(tc.want, "PROJECT", p.ProjectID())
				want = strings.ReplaceAll(want, "--user ID", "--user "+p.loginWith(strings.Fields(tc.roles)...))
			})
			if strings.Count(got, want) != 1 {
				t.Errorf("want %q once, got%s", want, got)
			}
		})
	}
}
