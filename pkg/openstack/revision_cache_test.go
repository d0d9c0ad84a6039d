package openstack_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// sameAsNew checks that the client reads what a new one does, and returns the bytes that each needed.
func sameAsNew[T any](w *scopedCloud, read func(*openstack.Client) ([]T, error)) (used, whole int) {
	w.t.Helper()
	measure := func(client *openstack.Client) (all []T, bytes int) {
		w.ResetCalls()
		all, err := read(client)
		if err != nil {
			w.t.Fatal(err)
		}
		for _, call := range w.Calls() {
			if call.Service == "network" {
				bytes += call.Bytes
			}
		}
		return all, bytes
	}
	got, used := measure(w.client)
	want, whole := measure(cloudtest.Client(w.t, w, openstack.New, openstack.Options{}))
	if diff := cmp.Diff(want, got); diff != "" {
		w.t.Errorf("(-want +got):\n%s", diff)
	}
	return used, whole
}

func TestFloatingIPs_LongList(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(w *scopedCloud)
		cheap   bool
	}{
		"by revisions":   {func(*scopedCloud) {}, true},
		"no revisions":   {func(w *scopedCloud) { w.SetExtension("standard-attr-revisions", false) }, false},
		"filter ignored": {func(w *scopedCloud) { w.edit = func(query url.Values) { query.Del("id") } }, false},
		"filter refused": {func(w *scopedCloud) {
			w.edit = func(query url.Values) { query["id"], query["unknown"] = nil, query["id"] }
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			runScoped(t, func(w *scopedCloud) {
				c.prepare(w)
				ctx, port := w.t.Context(), w.addPort()
				read := func(client *openstack.Client) ([]tree.FloatingIP, error) { return client.FloatingIPs(ctx, "") }
				wide := w.AddNetwork(simulator.NetworkSpec{Name: "wide", Subnets: []string{"198.18.0.0/16"}, External: true})
				var ids []string
				for range 260 {
					ids = append(ids, w.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: wide.ID}).ID)
				}
				w.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, PortID: port})
				sameAsNew(w, read)

				w.DeletePort(port)
				w.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: wide.ID})
				_, err := w.client.UpdateFloatingIP(ctx, ids[0], nil, new("changed"))
				if errDelete := w.client.DeleteFloatingIP(ctx, ids[1]); err != nil || errDelete != nil {
					w.t.Fatal(err, errDelete)
				}
				if used, whole := sameAsNew(w, read); c.cheap != (used < whole/3) {
					w.t.Errorf("got %d bytes for a list of %d, want it cheap: %t", used, whole, c.cheap)
				}
			})
		})
	}
}

func TestSecurityGroups_LongList(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		ctx := w.t.Context()
		read := func(client *openstack.Client) ([]neutron.SecurityGroup, error) { return client.SecurityGroups(ctx, "") }
		w.SetQuota(w.ProjectID(), "security_group", -1)
		w.SetQuota(w.ProjectID(), "security_group_rule", -1)
		var groups []neutron.SecurityGroup
		for i := range 260 {
			group, err := w.client.CreateSecurityGroup(ctx, fmt.Sprint("group-", i), "", false)
			if err != nil {
				w.t.Fatal(err)
			}
			groups = append(groups, group)
		}
		sameAsNew(w, read)
		for _, err := range []error{
			w.client.CreateRules(ctx, groups[0].ID, "", []neutron.RuleMatch{{Direction: "ingress", EtherType: "IPv4"}}),
			w.client.DeleteRule(ctx, groups[1].Rules[0].ID),
			w.client.DeleteSecurityGroup(ctx, groups[2].ID),
		} {
			if err != nil {
				w.t.Fatal(err)
			}
		}
		if used, whole := sameAsNew(w, read); used > whole/10 {
			w.t.Errorf("got %d bytes for a list of %d, want a tenth", used, whole)
		}
	})
}
