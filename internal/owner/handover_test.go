package owner_test

import (
	"testing"

	"underlay/internal/owner"
)

func TestHandover_Marks(t *testing.T) {
	old, next := owner.Cluster{UID: "old", Alias: "old-alias"}, owner.Cluster{UID: "next", Alias: "next-alias"}
	tags := []string{next.Arrival().Tag(), owner.FromTag(owner.IdentityOfTag(old.Tag()))}
	for _, c := range []owner.Cluster{next, {UID: next.UID}, {Alias: next.Alias}} {
		if !c.Awaits(tags) || !c.Marked(tags, "") || c.HandedOver(tags) {
			t.Errorf("%+v does not take %q for its own", c, tags)
		}
	}
	if old.Marked(tags, old.BalancerDescription(owner.Service{})) || !old.HandedOver(tags) || !owner.HandedOver(tags) || (owner.Cluster{}).Awaits(tags) {
		t.Errorf("the old cluster does not let go of %q", tags)
	}
	if uid := owner.MarkedCluster(tags, ""); uid == "" || uid == next.UID {
		t.Errorf("an earlier release reads the cluster %q, want a stranger", uid)
	}
}
