package assign_test

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// expectations maps the name of a test case to its setup and expected result.
type expectations[T comparable] map[string]struct {
	changes changes
	want    T
}

// expect applies common and then each case's changes to a new scene, and checks the result of get.
func expect[T comparable](t *testing.T, common changes, get func(*scene) T, cases expectations[T]) {
	t.Helper()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			for _, change := range slices.Concat(common, tc.changes) {
				change(s)
			}
			if got := get(s); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

func ipOfTwin(s *scene)             { s.ip.Description = twin.FloatingIPDescription(who(s.web)) }
func ipOfUser(s *scene)             { s.ip.Description = "mine" }
func ipRetained(s *scene)           { s.ip.Description = blue.KeptFloatingIPDescription(who(s.web)) }
func ipOnServer(s *scene)           { s.ip.PortID = otherID }
func lbDeleting(s *scene)           { s.lb.Provisioning = tree.PendingDelete }
func lbHandedOver(s *scene)         { ofTwin(s); s.lb.Tags = append(s.lb.Tags, owner.FromTag(blue.UID)) }
func lbNamedAfterDB(s *scene)       { s.lb.Name = blue.BalancerName(who(s.db)) }
func webWithoutID(s *scene)         { delete(s.web.Annotations, spec.LoadBalancerID) }
func apiWithoutID(s *scene)         { delete(s.api.Annotations, spec.LoadBalancerID) }
func apiWithoutStatus(s *scene)     { s.api.Status = v1.ServiceStatus{} }
func apiWithoutListener(s *scene)   { s.lb.Listeners = s.lb.Listeners[:1] }
func apiWithForeignMember(s *scene) { s.lb.Listeners[1].Pool.Members[0].Address = "10.9.9.9" }

// lbRecreated gives lb a new ID, and removes the guest api from it.
func lbRecreated(s *scene) { s.lb.ID, s.lb.Tags = otherID, s.lb.Tags[:2]; apiWithoutListener(s) }

func TestOf_RecoversOnlyOwnAddress(t *testing.T) {
	recovered := func(s *scene) bool { g := s.grant(s.web); return g.Known == public || len(g.Lost) > 0 }
	expect(t, changes{webNoStatus, ipIdle}, recovered, expectations[bool]{
		"own":                  {nil, true},
		"no listener":          {changes{func(s *scene) { s.lb.Listeners = nil }}, false},
		"attached to a server": {changes{ipOnServer}, false},
		"internal Service":     {changes{webInternal}, false},
		"another Service's":    {changes{func(s *scene) { s.ip.Description = blue.FloatingIPDescription(who(s.db)) }}, false},
		"a user's":             {changes{ipOfUser}, false},
		"released":             {changes{ipGone}, false},
		"status has the VIP":   {changes{func(s *scene) { show(s.web, private); s.web.Annotations[spec.LoadBalancerAddress] = public }}, false},
		"created for a deleted Service": {changes{func(s *scene) {
			s.ip.Description = blue.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "old"})
		}}, true},
		"retained for a deleted Service": {changes{func(s *scene) {
			s.ip.Description = blue.KeptFloatingIPDescription(owner.Service{Namespace: "shop", Name: "old"})
		}}, false},
	})
}

func TestOf_GuestMayNotReleaseRetainedAddress(t *testing.T) {
	expect(t, changes{apiShares, leaving}, func(s *scene) bool { return s.grant(s.api).Claims.To[public].Pinned }, expectations[bool]{
		"not retained":      {nil, false},
		"owner requests it": {changes{func(s *scene) { s.web.Spec.LoadBalancerIP = public }}, true},
		"owner keeps it":    {changes{func(s *scene) { s.web.Annotations[spec.Prefix+"keep-floatingip"] = "true" }}, true},
	})
}

func TestOf_KeepRequestOfOtherService(t *testing.T) {
	recorded := func(s *scene) { s.ip.Description = owner.WithKeepRequest(s.ip.Description, true) }
	apiKeeps := func(s *scene) { s.api.Annotations[spec.Prefix+"keep-floatingip"] = "true" }
	apiHasNoStatus := func(s *scene) { s.api.Status = v1.ServiceStatus{}; delete(s.api.Annotations, spec.LoadBalancerAddress) }
	expect(t, changes{apiShares}, func(s *scene) bool { return s.grant(s.web).Claims.To[public].KeptByOthers }, expectations[bool]{
		"nobody keeps it":         {changes{recorded}, false},
		"guest keeps it":          {changes{recorded, apiKeeps}, true},
		"guest has no status yet": {changes{recorded, apiKeeps, apiNames, apiHasNoStatus}, true},
		"not recorded":            {changes{apiKeeps}, false},
		"guest names the predecessor": {changes{recorded, apiKeeps, apiHasNoStatus, func(s *scene) {
			s.api.Annotations[spec.LoadBalancerID] = otherID
			s.lb.Tags, _ = owner.Origin{Replaces: otherID}.Write(blue, s.lb.Tags, "")
		}}, true},
	})
}

func TestOf_StaysPrivateForUnenforcedRanges(t *testing.T) {
	record := func(settings string) func(*scene) {
		return func(s *scene) { s.api.Annotations[spec.LoadBalancerSettings] = settings }
	}
	atVIP := func(s *scene) {
		show(s.web, private)
		show(s.api, private)
		s.api.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"}
	}
	unenforced := record(`{"admitted-ports":"TCP/81","clients-limited-by":"nodes"}`)
	expect(t, changes{apiShares, ipGone, atVIP, unenforced}, func(s *scene) bool { return s.grant(s.web).Claims.Private != "" }, expectations[bool]{
		"not enforced":          {nil, true},
		"enforced":              {changes{record(`{"clients-limited-by":"nodes"}`)}, false},
		"enforced by listeners": {changes{record(`{"admitted-ports":"TCP/81","clients-limited-by":"listeners"}`)}, false},
		"no source ranges":      {changes{func(s *scene) { s.api.Spec.LoadBalancerSourceRanges = nil }}, false},
		"owner was public":      {changes{func(s *scene) { show(s.web, public) }}, false},
		"guest was public":      {changes{func(s *scene) { show(s.api, public) }}, false},
	})
}

func TestOf_OwnerTakesAddressFromGuests(t *testing.T) {
	expect(t, changes{apiShares, lbGone, ipOfUser, webNoStatus}, func(s *scene) bool {
		return slices.ContainsFunc(s.grant(s.web).FloatingIPs, func(f tree.FloatingIP) bool { return f.Address == public })
	}, expectations[bool]{
		"guest waits":          {nil, true},
		"guest has moved":      {changes{apiHasOwn}, false},
		"owner is internal":    {changes{webInternal}, false},
		"owner is now a guest": {changes{func(s *scene) { listen(s.create(otherID, s.db), s.web) }}, false},
		"owner has another address": {changes{func(s *scene) {
			s.FloatingIPs = append(s.FloatingIPs, &tree.FloatingIP{ID: "second", Address: "192.0.2.2"})
			show(s.web, "192.0.2.2")
		}}, false},
	})
}

func TestOf_InheritsOnlyFromDeletedService(t *testing.T) {
	cleaningUp := func(s *scene) {
		s.web.Spec.Type, s.web.Finalizers = v1.ServiceTypeClusterIP, []string{"service.kubernetes.io/load-balancer-cleanup"}
	}
	unrelated := func(s *scene) { s.ip.Description = owner.FloatingIPPrefix + "shop/old from cluster blue" }
	expect(t, changes{apiShares, ipIdle}, func(s *scene) tree.Title { return s.grant(s.api).Claims.To[public].Title }, expectations[tree.Title]{
		"owner deleted":                        {changes{webGone}, tree.Heir},
		"owner is being cleaned up":            {changes{cleaningUp}, tree.Holder},
		"retained":                             {changes{webGone, ipRetained}, tree.Holder},
		"unrelated Service without cluster ID": {changes{webGone, unrelated}, tree.Holder},
		"user's":                               {changes{webGone, ipOfUser}, tree.NoTitle},
		"another cluster's":                    {changes{webGone, ipOfTwin}, tree.NoTitle},
	})
}

func TestOf_TakesAddressOnlyFromStalePort(t *testing.T) {
	hadPort := func(s *scene) { s.web.Annotations[spec.LoadBalancerSettings] = `{"port-id":"` + otherID + `"}` }
	expect(t, changes{lbGone, ipOnServer, hadPort}, func(s *scene) bool { return s.grant(s.web).Claims.To[public].Stranded }, expectations[bool]{
		"previous VIP port":                         {nil, true},
		"address is not published":                  {changes{func(s *scene) { show(s.web, private) }}, false},
		"port is still requested":                   {changes{func(s *scene) { s.web.Annotations[spec.Prefix+"port-id"] = otherID }}, false},
		"restricted, and only annotations claim it": {changes{restricted, ipOfUser, webPublishesHostname}, false},
	})
}

func webPublishesHostname(s *scene) {
	s.web.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{Hostname: "web.example"}}
}

func TestOf_TakesAddressOnlyFromDeletedSuccessor(t *testing.T) {
	expect(t, changes{apiShares, lbRecreated, lbDeleting, webGone}, func(s *scene) bool { return s.grant(s.api).Claims.To[public].Stranded }, expectations[bool]{
		"successor":         {nil, true},
		"another cluster's": {changes{ofTwin}, false},
		"another Service's": {changes{lbNamedAfterDB}, false},
	})
}

func TestOf_RestrictedAddressOfAnotherOwner(t *testing.T) {
	expect(t, changes{restricted, lbGone, webGone, apiAsks}, func(s *scene) bool { return s.grant(s.api).Claims.To[public].Denied != "" }, expectations[bool]{
		"same namespace":                    {nil, false},
		"same namespace in another cluster": {changes{ipOfTwin}, true},
		"retained for another namespace":    {changes{ipRetained, apiElsewhere}, true},
	})
}

func TestOf_AnnotationExemptsNoAddress(t *testing.T) {
	expect(t, changes{restricted, lbGone, ipOfTwin}, func(s *scene) bool { return len(s.grant(s.web).ExemptAddresses) > 0 }, expectations[bool]{
		"in the status":          {nil, true},
		"only in the annotation": {changes{webPublishesHostname}, false},
	})
}

func TestOf_CompetitorBlocksRequestedAddress(t *testing.T) {
	expect(t, changes{ipIdle, dbAsks}, func(s *scene) bool { return s.grant(s.db).Claims.To[public].Denied != "" }, expectations[bool]{
		"same name in another namespace": {changes{func(s *scene) { s.db.Namespace, s.db.Name = "other", "web" }}, true},
		"older request":                  {changes{webGone, apiAsks}, true},
		"older request of a guest":       {changes{webGone, apiAsks, apiNames}, false},
		"older request is forbidden":     {changes{webGone, apiAsks, apiElsewhere, restricted}, false},
		"publisher has become internal":  {changes{webInternal}, false},
	})
}

func TestOf_HandedOverServiceIsRetired(t *testing.T) {
	expect(t, changes{lbHandedOver}, func(s *scene) bool {
		g := s.grant(s.web)
		return g.Role == assign.Retired && g.Refused != nil && g.Balancer == nil && len(g.FloatingIPs) == 0
	}, expectations[bool]{"exists": {nil, true}, "deleted": {changes{leaving}, false}})
}

func TestOf_GuestJoinsOnlySuccessor(t *testing.T) {
	dbRecreated := func(s *scene) { lbNamedAfterDB(s); s.db.Annotations[spec.LoadBalancerID] = lbID }
	publishesVIP := func(s *scene) { show(s.api, private) }
	expect(t, changes{apiShares, lbRecreated}, func(s *scene) bool { return s.grant(s.api).Balancer != nil }, expectations[bool]{
		"same owner":                       {nil, true},
		"guest is being deleted":           {changes{leaving}, true},
		"restored":                         {changes{apiWithoutStatus}, true},
		"restored, at another address":     {changes{apiWithoutStatus, ipGone}, false},
		"restored, and being deleted":      {changes{apiWithoutStatus, leaving}, false},
		"another cluster's":                {changes{ofTwin}, false},
		"being deleted":                    {changes{lbDeleting}, false},
		"owner is still to recreate it":    {changes{lbNamedAfterDB}, false},
		"another guest recreated it":       {changes{webGone, ipGone, publishesVIP, dbRecreated}, true},
		"another guest made it public":     {changes{webGone, publishesVIP, dbRecreated}, false},
		"unrelated Service reuses the VIP": {changes{webGone, ipGone, publishesVIP, lbNamedAfterDB}, false},
	})
}

func TestOf_OwnershipNeedsProof(t *testing.T) {
	renamed := func(s *scene) { s.lb.Name = "mine" }
	member := func(name, address string) func(*scene) {
		return func(s *scene) {
			unmarked(s)
			webWithoutID(s)
			s.Nodes[0].Name, s.Nodes[0].Spec.PodCIDRs = "node", []string{"10.244.0.0/24"}
			s.lb.Listeners[0].Pool.Members = []tree.Member{{Name: name, Target: tree.Target{Address: address}}, {Target: tree.Target{Address: "10.9.9.9"}}}
		}
	}
	expect(t, nil, func(s *scene) bool { return s.grant(s.web).Owned }, expectations[bool]{
		"one member is a node":                 {changes{member("node", nodeAddress)}, true},
		"member has only a node's address":     {changes{member("foreign", nodeAddress)}, false},
		"pod address in an unrelated network":  {changes{member("pod", "10.244.0.5")}, false},
		"renamed, created for another Service": {changes{renamed, func(s *scene) { s.lb.Description = blue.BalancerDescription(who(s.db)) }}, false},
		"other cluster name, other address":    {changes{unmarked, noMembers, ipGone, webPublishesHostname, func(s *scene) { s.Cluster.Name = "red" }}, false},
	})
}

func TestOf_LeavesListenersOfSameNamedService(t *testing.T) {
	otherClusterName := func(s *scene) {
		const tag = "kube_service_red_shop_api"
		l := &s.lb.Listeners[1]
		s.lb.Tags[2], l.Tags, l.Pool.Tags = tag, []string{tag}, []string{tag}
	}
	empty := func(s *scene) { otherClusterName(s); unmarked(s); s.lb.Listeners[1].Pool.Members = nil }
	expect(t, changes{apiShares, leaving}, func(s *scene) bool { g := s.grant(s.api); return g.Balancer != nil || len(g.Former) > 0 }, expectations[bool]{
		"own members":                        {changes{otherClusterName}, true},
		"foreign members":                    {changes{otherClusterName, apiWithForeignMember}, false},
		"foreign members, same cluster name": {changes{unmarked, apiWithoutID, apiWithForeignMember}, false},
		"no members":                         {changes{empty}, true},
		"no members, no ID":                  {changes{empty, apiWithoutID}, false},
		"no members, other address":          {changes{empty, ipGone}, false},
		"no members, address not recorded":   {changes{empty, func(s *scene) { delete(s.api.Annotations, spec.LoadBalancerAddress) }}, false},
		"no members, other port":             {changes{empty, apiAt80}, false},
		"another cluster's, shared":          {changes{ofTwin}, true},
		"another cluster's, no evidence":     {changes{ofTwin, apiWithForeignMember, apiWithoutStatus}, false},
		"another cluster's, no tag":          {changes{otherClusterName, ofTwin}, false},
		"handed over":                        {changes{lbHandedOver}, false},
	})
}

func TestClusterUID_IgnoresBalancersOfOthers(t *testing.T) {
	expect(t, nil, func(s *scene) string { s.Cluster.UID = ""; return assign.ClusterUID(&s.Input) }, expectations[string]{
		"own":         {nil, blue.UID},
		"shared":      {changes{ofTwin, lbNamedAfterDB}, ""},
		"handed over": {changes{lbHandedOver}, ""},
		"renamed":     {changes{ofTwin, func(s *scene) { s.lb.Name, s.lb.Description = "mine", twin.BalancerDescription(who(s.web)) }}, ""},
	})
}

func TestOf_RefusesUnsafeSharing(t *testing.T) {
	ownerLeft := func(s *scene) { webGone(s); s.lb.Listeners = s.lb.Listeners[1:] }
	expect(t, nil, func(s *scene) bool { return s.grant(s.api).Refused != nil }, expectations[bool]{
		"internal, last on the cluster's balancer":    {changes{apiShares, ownerLeft, apiInternal}, false},
		"internal, last on a user's public balancer":  {changes{apiShares, ownerLeft, apiInternal, unmarked}, true},
		"internal, joins a public balancer":           {changes{apiNames, ownerLeft, apiInternal}, true},
		"internal, owner will reattach the address":   {changes{apiShares, apiInternal, ipIdle, func(s *scene) { show(s.web, private) }}, true},
		"would lose a port that it serves":            {changes{apiAt80, apiHasOwn, apiNames, func(s *scene) { addPort(s.api, 90) }}, true},
		"restricted, only the name has the namespace": {changes{apiNames, restricted, unmarked}, true},
	})
}

func TestOf_GuestAttachesAddressOnlyAfterOwnerLeft(t *testing.T) {
	expect(t, changes{apiShares, ipIdle}, func(s *scene) bool { return s.grant(s.api).Claims.Leads }, expectations[bool]{
		"owner deleted":                    {changes{webGone}, true},
		"owner is internal":                {changes{webInternal}, false},
		"no cluster tag":                   {changes{webGone, unmarked}, false},
		"address is from another balancer": {changes{webGone, lbNamedAfterDB}, false},
	})
}

// A departing Service does not keep the load balancer from being deleted.
func TestOf_DepartingServicesHaveNothingToLose(t *testing.T) {
	deleted := func(s *scene) { s.Services = s.Services[:1] }
	expect(t, changes{apiShares}, func(s *scene) bool { return len(s.grant(s.web).Departing) > 0 }, expectations[bool]{
		"deleted, only a tag":         {changes{deleted, apiWithoutListener}, true},
		"deleted, has a listener":     {changes{deleted, leaving}, false},
		"deleted, ERROR, owner stays": {changes{deleted, lbFailed}, false},
		"no cluster tag":              {changes{deleted, apiWithoutListener, unmarked}, false},
		"tag of another cluster":      {changes{deleted, apiWithoutListener, func(s *scene) { s.lb.Tags[2] = "kube_service_red_shop_api" }}, false},
		"still joining":               {changes{apiWithoutListener}, false},
		"can clean up by itself":      {changes{leaving, func(s *scene) { s.api.Spec.Type = v1.ServiceTypeClusterIP }}, false},
	})
}

func TestOf_DuringReplacement(t *testing.T) {
	type result struct{ active, standby string }
	replacement := func(s *scene) {
		b := s.create(otherID, s.web)
		b.Tags, _ = owner.Origin{Replaces: lbID}.Write(blue, b.Tags, "")
		s.web.Annotations[spec.LoadBalancerID] = lbID
	}
	moved := func(s *scene) { s.ip.PortID = s.Balancers[1].VIP.PortID }
	referenced := func(s *scene) { s.web.Annotations[spec.LoadBalancerID] = otherID }
	trial := func(s *scene) { s.Balancers[1].Name = owner.TrialName(s.lb.Name) }
	foreign := func(s *scene) {
		s.Balancers[1].Tags, s.Balancers[1].Description = slices.DeleteFunc(s.Balancers[1].Tags, blue.IsTag), ""
	}
	expect(t, changes{replacement}, func(s *scene) (r result) {
		g := s.grant(s.web)
		if g.Balancer != nil {
			r.active = g.Balancer.ID
		}
		for _, b := range g.Standby {
			r.standby += b.ID
		}
		return r
	}, expectations[result]{
		"before the switch":                     {nil, result{lbID, otherID}},
		"before the switch, address detached":   {changes{ipIdle}, result{lbID, otherID}},
		"before the switch, annotation changed": {changes{referenced}, result{lbID, otherID}},
		"after the switch":                      {changes{moved}, result{otherID, lbID}},
		"after the switch, address detached":    {changes{referenced, ipIdle}, result{otherID, lbID}},
		"old one is another cluster's":          {changes{moved, ofTwin}, result{otherID, ""}},
		"adopted one with a copied tag":         {changes{foreign, referenced}, result{otherID, ""}},
		"old one is deleted, a duplicate has the address": {changes{lbGone, func(s *scene) {
			b := s.create("duplicate", s.web)
			b.Tags, s.ip.PortID = s.Balancers[0].Tags, b.VIP.PortID
		}, referenced}, result{otherID, ""}},
		"old one is deleted":            {changes{lbGone}, result{otherID, ""}},
		"trial outlives the old one":    {changes{trial, lbGone}, result{"", otherID}},
		"trial without the cluster tag": {changes{trial, foreign, lbGone}, result{}},
	})
}

func TestOrphans_OnlyProvenOnes(t *testing.T) {
	onlyIP := func(s *scene) { s.lb.Provisioning = tree.Deleted; ipIdle(s) }
	expect(t, nil, func(s *scene) int {
		return len(assign.Orphans(blue, s.Services, assign.Objects{
			Balancers: []tree.Balancer{*s.lb}, FloatingIPs: []tree.FloatingIP{*s.ip},
			Groups:       []neutron.SecurityGroup{{Name: "renamed", Description: blue.SecurityGroupDescription(who(s.web))}},
			Certificates: []tree.Certificate{{Name: "renamed", Owner: blue.Tag()}},
		}))
	}, expectations[int]{
		"address of a deleted Service":    {changes{onlyIP, webGone}, 1},
		"address of an existing Service":  {changes{onlyIP, webNoStatus}, 0},
		"address that a guest publishes":  {changes{apiShares, onlyIP, webGone}, 0},
		"address of another cluster":      {changes{onlyIP, webGone, ipOfTwin}, 0},
		"balancer and address":            {changes{lbEmptied, webGone}, 2},
		"balancer whose VIP is published": {changes{lbEmptied, webGone, func(s *scene) { show(s.api, private) }}, 0},
		"balancer without a cluster tag":  {changes{lbEmptied, webGone, unmarked}, 0},
		"balancer of a user":              {changes{lbEmptied, webGone, func(s *scene) { s.lb.Name, s.lb.Description = "mine", "" }}, 0},
		"balancer with a legacy name": {changes{lbEmptied, webNoStatus, webWithoutID, func(s *scene) {
			s.lb.Name, s.lb.Description = owner.LegacyBalancerName(who(s.web)), ""
		}}, 0},
		"balancer that is being handed over": {changes{webGone, func(s *scene) { s.lb.Tags[0] = blue.Arrival().Tag() }}, 0},
	})
}

func lbEmptied(s *scene) { s.lb.Tags, s.lb.Listeners = s.lb.Tags[:1], nil }

func TestOrphans_SameServiceNameInAnotherCluster(t *testing.T) {
	s := newScene()
	ofTwin(s)
	group := neutron.SecurityGroup{Name: owner.SecurityGroupName(who(s.web)), Description: blue.SecurityGroupDescription(who(s.web))}
	got := assign.Orphans(blue, nil, assign.Objects{Balancers: []tree.Balancer{*s.lb}, Groups: []neutron.SecurityGroup{group}})
	if len(got) != 1 || got[0].Kind != assign.OrphanGroup {
		t.Errorf("got %v, want only the security group", got)
	}
}

func TestOf_RefusedServiceGetsNoAddress(t *testing.T) {
	expect(t, changes{lbGone, webGone, apiAsks}, func(s *scene) int { return len(s.grant(s.api).FloatingIPs) }, expectations[int]{
		"accepted": {nil, 1},
		"refused":  {changes{apiNames}, 0},
	})
}

func TestOf_OwnerCannotTakeAddressOfAnotherService(t *testing.T) {
	expect(t, changes{apiShares, lbGone, webNoStatus}, func(s *scene) bool { return s.grant(s.web).Claims.To[public].Denied != "" }, expectations[bool]{
		"only its guest publishes it":    {nil, false},
		"unrelated Service publishes it": {changes{dbAsks, func(s *scene) { show(s.db, public) }}, true},
		"its guest only requests it":     {changes{apiAsks, apiWithoutStatus}, true},
	})
}

func TestOf_GuestDoesNotDiscountOthers(t *testing.T) {
	expect(t, changes{apiShares, leaving}, func(s *scene) int { return len(s.grant(s.api).Departing) }, expectations[int]{
		"tag of the deleted owner":       {changes{webGone, func(s *scene) { s.lb.Listeners = s.lb.Listeners[1:] }}, 0},
		"listener of another controller": {changes{dbShares, lbFailed, func(s *scene) { s.db.Spec.LoadBalancerClass = new("other") }}, 0},
	})
}

func TestOf_GuestAfterSharedBalancerIsDeleted(t *testing.T) {
	leftItsOwn := func(s *scene) { b := s.create(otherID, s.db); b.Tags, b.Listeners = b.Tags[:1], nil }
	dbInternal := func(s *scene) { s.db.Annotations[internalKey] = "true" }
	expect(t, nil, func(s *scene) assign.Role { return s.grant(s.db).Role }, expectations[assign.Role]{
		"does not return to the one that it left":             {changes{leftItsOwn, dbShares, lbGone}, assign.Follower},
		"does not wait for a guest that would make it public": {changes{allPrivate, apiShares, dbShares, dbInternal, lbGone, webGone}, assign.Member},
	})
}

func replacedBy(id string, status tree.Provisioning) func(*scene) {
	return func(s *scene) {
		b := s.create(id, s.web)
		b.Tags, _ = owner.Origin{Replaces: lbID}.Write(blue, b.Tags, "")
		b.Provisioning, s.web.Annotations[spec.LoadBalancerID] = status, lbID
	}
}

func TestOf_FormerIDSkipsDeletedReplacement(t *testing.T) {
	expect(t, changes{apiNames}, func(s *scene) bool { b := s.grant(s.api).Balancer; return b != nil && b.ID == "second" }, expectations[bool]{
		"one replacement":        {changes{replacedBy("second", tree.Active), lbGone}, true},
		"first is being deleted": {changes{replacedBy("first", tree.PendingDelete), replacedBy("second", tree.Active), lbGone}, true},
	})
}

func TestOf_ReplacementIsNoOrphan(t *testing.T) {
	expect(t, changes{apiNames}, func(s *scene) int { return len(s.grant(s.api).Standby) }, expectations[int]{
		"Service may not share the old one": {changes{replacedBy(otherID, tree.Active), apiInternal}, 0},
		"it has taken over":                 {changes{replacedBy(otherID, tree.PendingDelete), lbGone}, 0},
	})
}

func TestOf_OrphanedReplacementNeedsClusterTag(t *testing.T) {
	replacedAgain := func(s *scene) {
		b := s.create("third", s.db)
		b.Tags, _ = owner.Origin{Replaces: otherID}.Write(blue, b.Tags, "")
		s.ip.PortID = b.VIP.PortID
	}
	trial := func(s *scene) { s.Balancers[1].Name = owner.TrialName(s.lb.Name) }
	untagged := func(s *scene) {
		s.Balancers[1].Tags, s.Balancers[1].Description = slices.DeleteFunc(s.Balancers[1].Tags, blue.IsTag), ""
	}
	expect(t, changes{replacedBy(otherID, tree.Active), trial, replacedAgain}, func(s *scene) int { return len(s.grant(s.web).Standby) }, expectations[int]{
		"tagged":   {changes{lbGone}, 1},
		"untagged": {changes{untagged, lbGone}, 0},
	})
}
