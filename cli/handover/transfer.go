package handover

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// balancerTransfer is a load balancer that moves to the new cluster, together with the name, description and tags that
// will mark it as that cluster's.
type balancerTransfer struct {
	*tree.Balancer
	// services are the Services that use the load balancer. The first is the one that it was created for, unless that
	// Service no longer exists in either cluster.
	services []owner.Service
	// foreignService is set if a Service of a third cluster also uses the load balancer. Its value comes from the tag or
	// the name of that Service's listener or pool.
	foreignService string
	// hasNewClusterMark is true if the load balancer is already marked as belonging to the new cluster, or as moving
	// there.
	hasNewClusterMark bool
	// newName, newDescription and newTags are the values that the load balancer gets when it moves.
	newName, newDescription string
	newTags                 []string
	// newListenerAndPoolTags maps the ID of a listener or pool to the tag that it needs, so that the new cluster knows
	// which Service it belongs to.
	newListenerAndPoolTags map[string]string
}

// isPartOfHandover reports whether a load balancer belongs to the old cluster, serves one of its Services, or has
// already moved from there to the new cluster.
func (p *planner) isPartOfHandover(b *tree.Balancer) bool {
	if p.New.Marked(b.Tags, b.Description) {
		return slices.ContainsFunc(p.oldIdentifiers(), func(name string) bool { return slices.Contains(b.Tags, owner.FromTag(name)) })
	}
	if id := clusterIDOf(b); id != "" {
		return p.identifiesOldCluster(id)
	}
	if p.Old != nil && p.Old.usesBalancer(b.ID) {
		return true
	}
	return p.identifiesOldCluster(clusterNameOf(b)) || slices.ContainsFunc(b.Tags, func(tag string) bool { return p.identifiesOldCluster(owner.ClusterOfBalancerName(tag)) })
}

// usesBalancer reports whether a Service of the cluster has this load balancer ID in its annotations.
func (c *Cluster) usesBalancer(id string) bool {
	for _, s := range c.Services {
		if spec.BalancerID(s) == id {
			return true
		}
	}
	return false
}

// transfers returns a balancerTransfer for each load balancer that has at least one Service and for which
// isPartOfHandover is true.
func (p *planner) transfers() (all []*balancerTransfer) {
	for _, b := range p.Balancers {
		if !p.isPartOfHandover(b) {
			continue
		}
		t := &balancerTransfer{Balancer: b, hasNewClusterMark: p.New.Marked(b.Tags, b.Description), newListenerAndPoolTags: map[string]string{}}
		if p.findServicesAndMissingTags(t); len(t.services) > 0 {
			p.setNewDescriptionAndTags(t)
			all = append(all, t)
		}
	}
	return all
}

func serviceFromKey(key string) owner.Service {
	namespace, name, _ := strings.Cut(key, "/")
	return owner.Service{Namespace: namespace, Name: name}
}

// ownerService returns the Service that the load balancer was created for, as namespace/name. It returns "" if a user
// created the load balancer.
func (t *balancerTransfer) ownerService() string {
	_, described := owner.ParseDescription(t.Description)
	return cmp.Or(owner.ServiceOfBalancerName(t.Name), described)
}

// findServicesAndMissingTags sets t.services, t.foreignService and t.newName, and chooses a tag for each listener and
// pool that the new cluster would not recognize as belonging to its Service.
//
// The load balancer keeps its name if that contains the name of its Service. The controller manager then recognizes the
// listeners and pools by that name, as it does after a change of --cluster-name.
func (p *planner) findServicesAndMissingTags(t *balancerTransfer) {
	ownerService := t.ownerService()
	if t.newName = t.Name; owner.ServiceOfBalancerName(t.Name) == "" && ownerService != "" {
		t.newName = p.New.BalancerName(serviceFromKey(ownerService))
	}
	recognizedClusters := []string{owner.ClusterOfBalancerName(t.newName), p.New.Name}
	oldOrNewClusters := slices.Concat(recognizedClusters, p.From, []string{clusterNameOf(t.Balancer)})
	inClusters := func(clusters []string) func(string) bool {
		return func(name string) bool { return slices.Contains(clusters, owner.ClusterOfBalancerName(name)) }
	}
	var serviceKeys []string
	addListenerOrPool := func(id string, names []string) {
		key := ownerService
		switch at := slices.IndexFunc(names, inClusters(oldOrNewClusters)); {
		case len(names) == 0:
			return
		case at >= 0:
			key = owner.ServiceOfBalancerName(names[at])
		case ownerService == "" || !owner.IsLegacyBalancerName(names[0]):
			t.foreignService, key = names[0], owner.ServiceOfBalancerName(names[0])
		}
		if serviceKeys = append(serviceKeys, key); !slices.ContainsFunc(names, inClusters(recognizedClusters)) {
			t.newListenerAndPoolTags[id] = p.New.BalancerName(serviceFromKey(key))
		}
	}
	for _, l := range t.Listeners {
		addListenerOrPool(l.ID, owner.ServicesOfPart(l.Tags, l.Name))
	}
	for _, pool := range t.AllPools() {
		addListenerOrPool(pool.ID, owner.ServicesOfPart(pool.Tags, pool.Name))
	}
	slices.Sort(serviceKeys)
	ownerUsesIt := len(serviceKeys) == 0 || slices.Contains(serviceKeys, ownerService)
	if ownerService != "" && (ownerUsesIt || p.newServiceNeedingBalancer(ownerService) != nil) {
		t.services = append(t.services, serviceFromKey(ownerService))
	}
	for _, key := range slices.Compact(serviceKeys) {
		if key != ownerService && key != "" {
			t.services = append(t.services, serviceFromKey(key))
		}
	}
}

// setNewDescriptionAndTags sets t.newDescription and t.newTags. It drops the tags of the old cluster and its Services.
// It adds a tag that marks the load balancer as moving to the new cluster, a tag for each new Service, and tags that
// record the old cluster. Tags that users have added are kept.
func (p *planner) setNewDescriptionAndTags(t *balancerTransfer) {
	t.newDescription = p.New.NextBalancerDescription(t.services[0], t.Description)
	// The controller manager tags every pool that it creates. It no longer looks at the pools once the description has a
	// cluster's mark, so the new description must say that another controller created the load balancer.
	untagged := func(pool *tree.Pool) bool { return len(owner.ServicesOfPart(pool.Tags, "")) == 0 }
	if !owner.HasMark(t.Description) && slices.ContainsFunc(t.AllPools(), untagged) {
		t.newDescription = p.New.AdoptedBalancerDescription(t.services[0])
	}
	t.newTags = []string{p.New.Arrival().Tag()}
	for _, name := range append(p.oldIdentifiers(), clusterIDOf(t.Balancer)) {
		if name != "" {
			t.newTags = append(t.newTags, owner.FromTag(name))
		}
	}
	for _, s := range t.services {
		t.newTags = append(t.newTags, p.New.BalancerName(s))
	}
	for _, tag := range t.Tags {
		switch id := owner.IdentityOfTag(tag); {
		case id != "":
			if _, arriving := owner.Destination(id); !arriving {
				t.newTags = append(t.newTags, owner.FromTag(id))
			}
		case tag == owner.FromTag(p.New.UID), tag == owner.FromTag(p.New.Alias): // drop the tag: the load balancer is returning to the cluster that it names
		case !strings.HasPrefix(tag, owner.ServicePrefix), tag == t.newName && t.services[0].MatchesBalancerName(tag):
			t.newTags = append(t.newTags, tag)
		}
	}
	slices.Sort(t.newTags)
	t.newTags = slices.Compact(t.newTags)
}

// preview returns what the new cluster's controller manager would do for each Service if the load balancers had already
// moved, keyed by namespace/name. It makes no write.
func (c *Clients) preview(ctx context.Context, before cloudapi.Reader, transfers []*balancerTransfer) (map[string]loadbalancer.Preview, error) {
	after := cloudAfterHandover{Reader: before, balancers: map[string]*balancerTransfer{}}
	for _, t := range transfers {
		movable := t.ownerService() != "" && t.Tags != nil
		if movable && !t.hasNewClusterMark {
			after.balancers[t.ID] = t
		}
	}
	if len(after.balancers) == 0 {
		return nil, nil
	}
	all, err := c.Preview(ctx, after)
	byService := make(map[string]loadbalancer.Preview, len(all))
	for _, p := range all {
		byService[p.Service.String()] = p
	}
	return byService, err
}

// cloudAfterHandover wraps a cloudapi.Reader, and returns the given load balancers with the names, descriptions and tags
// that they will have after the handover.
type cloudAfterHandover struct {
	cloudapi.Reader
	balancers map[string]*balancerTransfer
}

// LoadBalancers implements cloudapi.Reader.
func (a cloudAfterHandover) LoadBalancers(ctx context.Context, query cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	query.Tag = ""
	all, err := a.Reader.LoadBalancers(ctx, query)
	for i := range all {
		if t := a.balancers[all[i].ID]; t != nil {
			all[i].Name, all[i].Description, all[i].Tags = t.newName, t.newDescription, t.newTags
		}
	}
	return all, err
}

// Listeners implements cloudapi.Reader.
func (a cloudAfterHandover) Listeners(ctx context.Context, balancerID string) ([]tree.Listener, error) {
	all, err := a.Reader.Listeners(ctx, balancerID)
	for i, l := range all {
		all[i].Tags = a.tagsOf(l.BalancerID, l.ID, l.Tags)
	}
	return all, err
}

// Pools implements cloudapi.Reader.
func (a cloudAfterHandover) Pools(ctx context.Context, balancerID string) ([]tree.Pool, error) {
	all, err := a.Reader.Pools(ctx, balancerID)
	for i, p := range all {
		all[i].Tags = a.tagsOf(p.BalancerID, p.ID, p.Tags)
	}
	return all, err
}

func (a cloudAfterHandover) tagsOf(balancerID, listenerOrPoolID string, tags []string) []string {
	if t := a.balancers[balancerID]; t != nil && t.newListenerAndPoolTags[listenerOrPoolID] != "" {
		return append(slices.Clone(tags), t.newListenerAndPoolTags[listenerOrPoolID])
	}
	return tags
}
