package leftovers_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/leftovers"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

func TestKeep_RequestOfTheService(t *testing.T) {
	record := func(p *leftovers.Project) {
		p.FloatingIPs[0].Description = owner.WithKeepRequest(p.FloatingIPs[0].Description, true)
	}
	service := func(shown, requested, keep string) []*v1.Service {
		s := &v1.Service{Spec: v1.ServiceSpec{LoadBalancerIP: requested}}
		s.Annotations = map[string]string{spec.Prefix + "keep-floatingip": keep, spec.LoadBalancerAddress: shown}
		return []*v1.Service{s}
	}
	const address, deletes = "203.0.113.7", "openstack floating ip delete"
	for name, tt := range map[string]struct {
		change        func(*leftovers.Project)
		witness       leftovers.Witness
		steps, advice string
	}{
		"no request":                 {steps: "delete"},
		"recorded":                   {change: record, steps: "mark", advice: deletes},
		"annotation":                 {witness: leftovers.Witness{Services: service(address, "", "true")}, steps: "mark", advice: deletes},
		"address":                    {witness: leftovers.Witness{Services: service("", address, "")}, steps: "mark", advice: deletes},
		"address, but not to keep":   {witness: leftovers.Witness{Services: service(address, address, "false")}, steps: "delete"},
		"another Service":            {witness: leftovers.Witness{Services: service("203.0.113.8", "", "true")}, steps: "delete"},
		"another cluster's Service":  {change: record, witness: leftovers.Witness{OtherServices: service("", address, "")}, steps: "mark"},
		"the cluster may be running": {change: record, witness: leftovers.Witness{OtherServicesErr: errors.New("forbidden")}},
		"kept earlier, and possibly in use": {
			change:  func(p *leftovers.Project) { p.FloatingIPs[0].Description = owner.AsKept(p.FloatingIPs[0].Description) },
			witness: leftovers.Witness{OtherServicesErr: errors.New("forbidden")},
		},
		"attached to a server": {change: func(p *leftovers.Project) { record(p); p.FloatingIPs[0].PortID = "server" }, steps: "mark"},
	} {
		t.Run(name, func(t *testing.T) {
			var p leftovers.Project
			made(&p, blue, "web", true)
			p.FloatingIPs[0].Address = address
			if tt.change != nil {
				tt.change(&p)
			}
			selector := leftovers.Selector{UID: blue.UID}
			owners := leftovers.FindOwners(p, selector, tt.witness)
			p.Spared = leftovers.Spare(p, owners)
			p.Keep = leftovers.Keep(p, owners, "")
			found := leftovers.Find(p, selector)
			var steps, advice string
			for _, job := range slices.Concat(found.Phases()...) {
				for _, s := range job.Steps {
					if verb, _, writesAddress := strings.Cut(s.String(), " floating IP"); writesAddress {
						steps += verb
					}
				}
			}
			for _, kept := range found.Kept {
				advice += strings.TrimSuffix(string(kept.Command), " "+address)
			}
			if steps != tt.steps || advice != tt.advice {
				t.Errorf("got %q and %q, want %q and %q", steps, advice, tt.steps, tt.advice)
			}
		})
	}
}

func TestApply_KeepRequestAfterListing(t *testing.T) {
	c := simulator.New(simulator.Options{})
	public := c.AddNetwork(simulator.NetworkSpec{Name: "public", External: true, Subnets: []string{"203.0.113.0/24"}})
	description := owner.WithKeepRequest(blue.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "web"}), true)
	f := c.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: public.ID, Description: description})
	err := leftovers.NewRemover(connect(t, c)).Apply(t.Context(), leftovers.Job{}, plan.DeleteFloatingIP{ID: f.ID, Address: f.Address})
	if err == nil || len(c.FloatingIPs()) != 1 {
		t.Errorf("got %v and %+v", err, c.FloatingIPs())
	}
}
