package loadbalancer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/tree"
)

// foundBalancer is the load balancer that serves a Service, and its ownership.
type foundBalancer struct {
	// balancer is nil when there is none yet, or none any more.
	balancer *tree.Balancer
	// owned: the Service owns it. Otherwise the user named it, to share it.
	owned bool
	// missingID is the id that the annotation names and that does not exist any more.
	missingID string
	// unproven have the Service's generated name, but nothing proves that they are
	// ours; they are left alone.
	unproven []tree.Balancer
	// former are other load balancers on which the Service still has parts, with all their parts read.
	former []tree.Balancer
}

// find decides which load balancer serves the Service, by what ownerOf says of each:
//
//	the annotation names one that is
//	  own                      → its own
//	  unrelated                → shared
//	  unproven                 → left alone: the Service was copied from a cluster that marks nothing
//	  others                   → shared if the Service is on it already; left alone if it has the name
//	                             of this Service, which was copied with its annotations; else an error
//	  missing                  → an error if the Service never had an address
//	otherwise, of those with a name of the Service
//	  one is own               → its own
//	  none is                  → a new one is created
//
// With leaving, the Service no longer wants a load balancer, and a missing one is not an error.
//
// A single Service with its own load balancer costs one call by id. All other cases use the list of all load balancers,
// which also shows what the Service left on others.
func (c *Controller) find(ctx context.Context, reader *listReader, s *serviceInfo, leaving bool) (foundBalancer, error) {
	if reader.filtered && !leaving {
		if own, err := c.findOwn(ctx, reader, s); err != nil || own != nil {
			return foundBalancer{balancer: own, owned: true}, err
		}
	}
	all, err := reader.all(ctx, !leaving)
	if err != nil {
		return foundBalancer{}, fmt.Errorf("list load balancers: %w", err)
	}
	found, err := c.findNamed(ctx, reader, s, all, leaving)
	if err == nil && found.balancer == nil {
		err = c.findByName(ctx, reader, s, all, &found)
	}
	if err == nil {
		err = c.findFormer(ctx, reader, s, all, &found)
	}
	return found, err
}

// findOwn reads the load balancer that the Service had at the last reconcile, or
// that its annotation names; nil where it is not certain that the Service owns it.
func (c *Controller) findOwn(ctx context.Context, reader *listReader, s *serviceInfo) (*tree.Balancer, error) {
	id := cmp.Or(s.lastBalancerID, s.annotatedID())
	if id == "" || s.annotatedID() != "" && s.annotatedID() != id {
		return nil, nil
	}
	b, err := reader.getByID(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("read load balancer %s: %w", id, err)
	}
	if b == nil || s.knownOwner(b) != own {
		return nil, nil
	}
	return b, nil
}

// findNamed checks the load balancer that the annotation names, if any.
func (c *Controller) findNamed(ctx context.Context, reader *listReader, s *serviceInfo, all []tree.Balancer, leaving bool) (foundBalancer, error) {
	id := s.annotatedID()
	if id == "" {
		return foundBalancer{}, nil
	}
	b := pick(all, func(b *tree.Balancer) bool { return b.ID == id })
	if b != nil {
		reader.otherProjects.Delete(id)
	} else { // the list has those of our own project
		var err error
		if b, err = reader.getFromOtherProject(ctx, id); err != nil {
			return foundBalancer{}, fmt.Errorf("read load balancer %s: %w", id, err)
		}
	}
	switch {
	case b == nil && !leaving && !s.everServed() && s.lastBalancerID != id:
		return foundBalancer{}, fmt.Errorf("annotation %s names load balancer %s, which does not exist; specify an existing one, or remove the annotation", annotationID, id)
	case b == nil:
		return foundBalancer{missingID: id}, nil
	}
	who, err := c.ownerOf(ctx, reader, s, b, all)
	switch who {
	case others:
		return c.claimForeign(ctx, reader, s, b, all, leaving)
	case unproven:
		return foundBalancer{unproven: []tree.Balancer{*b}}, err
	default:
		return foundBalancer{balancer: b, owned: who == own}, err
	}
}

// claimForeign claims a load balancer that the annotation names and another cluster marked.
func (c *Controller) claimForeign(ctx context.Context, reader *listReader, s *serviceInfo, b *tree.Balancer, all []tree.Balancer, leaving bool) (foundBalancer, error) {
	if !s.owner.MatchesBalancerName(b.Name) && slices.Contains(b.Tags, s.name) {
		if shares, err := c.alreadyShares(ctx, reader, s, b, all); err != nil || shares {
			return foundBalancer{balancer: b}, err
		}
	}
	if !leaving && !s.owner.MatchesBalancerName(b.Name) {
		return foundBalancer{}, fmt.Errorf("annotation %s names load balancer %s (%s), which belongs to another cluster", annotationID, b.ID, b.Name)
	}
	return foundBalancer{unproven: []tree.Balancer{*b}}, nil
}

// alreadyShares reports whether the Service already uses a load balancer of another cluster,
// which kubernetes/cloud-provider-openstack allows. Its pools there have our nodes as members,
// or had them at the last reconcile, or have none and the Service shows the address.
func (c *Controller) alreadyShares(ctx context.Context, reader *listReader, s *serviceInfo, b *tree.Balancer, all []tree.Balancer) (bool, error) {
	if last, known := c.states.actual(s); known && last.Balancer.ID == b.ID {
		return true, nil
	}
	whole := *b
	if err := c.readTree(ctx, reader, &whole); err != nil {
		return false, err
	}
	members, ours := s.membersOn(&whole), nodeAddresses(c.listNodes())
	if len(members) == 0 {
		return statusShowsAddress(ctx, reader, s, b, all)
	}
	return c.membersInNodeSubnets(ctx, &whole, slices.DeleteFunc(members, func(m tree.Member) bool { return !ours[m.Address] }))
}

// findByName looks for the Service's own load balancer by its generated names.
func (c *Controller) findByName(ctx context.Context, reader *listReader, s *serviceInfo, all []tree.Balancer, found *foundBalancer) error {
	var ours []*tree.Balancer
	for i := range all {
		b := all[i]
		if !s.matchesName(&b) || b.Provisioning == tree.Deleted {
			continue
		}
		who, err := c.ownerOf(ctx, reader, s, &b, all)
		if err != nil {
			return err
		}
		if who == own {
			ours = append(ours, &b)
		} else if !slices.ContainsFunc(found.unproven, func(o tree.Balancer) bool { return o.ID == b.ID }) {
			found.unproven = append(found.unproven, b)
		}
	}
	if len(ours) > 0 {
		slices.SortFunc(ours, preferred)
		found.balancer, found.owned = ours[0], true
	}
	return nil
}

// findFormer finds other load balancers on which the Service has parts: a duplicate of its own, or one that it shared
// before.
func (c *Controller) findFormer(ctx context.Context, reader *listReader, s *serviceInfo, all []tree.Balancer, found *foundBalancer) error {
	for i := range all {
		b := all[i]
		chosen := found.balancer != nil && found.balancer.ID == b.ID
		who := s.knownOwner(&b)
		if chosen || who == others || who == unrelated && !slices.Contains(b.Tags, s.name) || b.Provisioning == tree.Deleted {
			continue
		}
		if err := c.readTree(ctx, reader, &b); err != nil {
			return err
		}
		ours := s.hasClusterMark(&b)
		if !ours {
			var err error
			if ours, err = c.membersAreOurNodes(ctx, s, &b); err != nil {
				return err
			}
		}
		if ours {
			found.former = append(found.former, b)
		}
	}
	return nil
}

// readTree reads a load balancer with its listeners, pools, members and monitors.
func (c *Controller) readTree(ctx context.Context, reader *listReader, b *tree.Balancer) error {
	if err := reader.parts(ctx, b); err != nil {
		return fmt.Errorf("read load balancer %s: %w", b.ID, err)
	}
	if err := c.poolCache.fill(ctx, b, reader.since); err != nil {
		return fmt.Errorf("read the pools of load balancer %s: %w", b.ID, err)
	}
	return nil
}

// preferred sorts duplicates: one that serves first, then by id, so that the choice is stable.
func preferred(a, b *tree.Balancer) int {
	rank := func(b *tree.Balancer) int {
		switch b.Provisioning {
		case tree.Active, tree.PendingUpdate:
			return 0
		case tree.PendingCreate:
			return 1
		case tree.Failed:
			return 2
		case tree.PendingDelete, tree.Deleted:
			return 3
		}
		return 3
	}
	if r := rank(a) - rank(b); r != 0 {
		return r
	}
	return strings.Compare(a.ID, b.ID)
}
