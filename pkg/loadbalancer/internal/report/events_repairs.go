package report

import (
	"fmt"
	"hash/maphash"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/tree"
)

// A Service gets a warning if its cloud resources needed repeatedRepairs repairs within repairWindow.
const (
	repeatedRepairs = 3
	repairWindow    = 3 * time.Hour
)

var backendsSeed = maphash.MakeSeed()

// NoteBackends notes whether the desired members, or the ports that need the managed security group, differ from those of
// the previous observation. A drift check can see such a change before a watch event reports it, and it is no repair.
func (r *Reporter) NoteBackends(desired *tree.Desired) {
	var hash maphash.Hash
	hash.SetSeed(backendsSeed)
	for _, pool := range desired.Balancer.AllPools() {
		for i := range pool.Members {
			member := &pool.Members[i]
			maphash.WriteComparable(&hash, member.Target)
			maphash.WriteComparable(&hash, ptr.Deref(member.Weight, 1))
		}
	}
	if group := desired.SecurityGroup; group != nil {
		for _, id := range group.PortIDs {
			maphash.WriteComparable(&hash, id)
		}
	}
	if sum := hash.Sum64(); sum != r.reported.backendsHash {
		r.reported.backendsHash, r.current.backendsChanged = sum, true
	}
}

// recordDriftRepair reports that a reconcile has reverted an external change. steps describes the API calls.
func (r *Reporter) recordDriftRepair(steps string) {
	signals.CountRepair()
	r.events.Event(r.service, signals.Repaired, steps, "Repaired: "+steps)
	if r.current.restoredSecurityGroup {
		return // SecurityGroupRestored has already raised an alert for this repair
	}
	if r.current.backendsChanged {
		return // the steps may only follow a change of nodes or pods
	}

	isOld := func(at time.Time) bool { return time.Since(at) > repairWindow }
	r.reported.repairTimes = append(slices.DeleteFunc(r.reported.repairTimes, isOld), time.Now())
	if count := len(r.reported.repairTimes); count >= repeatedRepairs {
		r.events.Event(r.service, signals.RepairedRepeatedly, "", fmt.Sprintf(
			"Something keeps changing the Service's resources in OpenStack, which can interrupt traffic each time. Underlay has repaired them %d times in %.0f hours. The last repair: %s",
			count, repairWindow.Hours(), steps))
	}
}
