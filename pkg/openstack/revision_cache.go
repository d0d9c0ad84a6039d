package openstack

import (
	"context"
	"net/url"
	"sync/atomic"

	"underlay/pkg/openstack/session"
)

// minCachedListLength is the length from which a revisionCache keeps a list. A shorter list is always read in full.
const minCachedListLength = 250

// revisioned is a Neutron object whose revision_number increases whenever one of the fields that we read changes. That
// includes tags and the rules of a security group (neutron/services/revisions/revision_plugin.py, revises_on_change).
type revisioned interface {
	version() (id string, revision int)
}

// revisionCache lists the current objects of one Neutron collection in the project. For a long list, it requests only
// IDs and revision numbers, and then reads in full only the objects that have changed. The zero value is ready for use.
type revisionCache[T revisioned] struct {
	// known has the objects of the last list, by ID. It is nil if that list was short.
	known atomic.Pointer[map[string]T]
	// lacksRevisions is true if Neutron lacks the extension standard-attr-revisions.
	lacksRevisions atomic.Bool
}

// read returns the objects in no particular order. It normally makes at most two list calls. The caller must not modify
// slices inside the objects, because the cache shares them.
func (r *revisionCache[T]) read(ctx context.Context, s *session.Session, l session.Listing) ([]T, error) {
	all, changed, err := r.compare(ctx, s, l)
	if err != nil {
		return nil, err
	}
	if all == nil || len(changed) > maxFilterValues {
		all, err = session.Collect[T](ctx, s, l)
	} else if len(changed) > 0 {
		all, err = addChanged(ctx, s, l, all, changed)
	}
	if err != nil {
		return nil, err
	}
	r.remember(all)
	return all, nil
}

// compare lists the current revision numbers. It returns the cached objects that are unchanged, and the IDs of the new
// and changed objects. same is nil if nothing is cached, or if Neutron reports no revision numbers.
func (r *revisionCache[T]) compare(ctx context.Context, s *session.Session, l session.Listing) (same []T, changed []string, err error) {
	known := r.known.Load()
	if known == nil {
		return nil, nil, nil
	}
	l.Query = url.Values{"fields": {"id", "revision_number"}}
	listed, err := session.Collect[struct {
		ID       string `json:"id"`
		Revision *int   `json:"revision_number"`
	}](ctx, s, l)
	same = make([]T, 0, len(listed))
	for _, now := range listed {
		if now.Revision == nil {
			r.lacksRevisions.Store(true)
			return nil, nil, nil
		}
		before, found := (*known)[now.ID]
		if _, revision := before.version(); found && revision == *now.Revision {
			same = append(same, before)
		} else {
			changed = append(changed, now.ID)
		}
	}
	return same, changed, err
}

// addChanged reads the objects with the given IDs and appends them to same. If Neutron rejects or ignores the ID
// filter, it returns a full list instead.
func addChanged[T revisioned](ctx context.Context, s *session.Session, l session.Listing, same []T, ids []string) ([]T, error) {
	filtered := l
	filtered.Query = url.Values{"fields": l.Query["fields"], "id": ids}
	found, err := session.Collect[T](ctx, s, filtered)
	switch {
	case err != nil:
		return session.Collect[T](ctx, s, l)
	case len(found) > len(ids):
		return found, nil
	}
	return append(same, found...), nil
}

func (r *revisionCache[T]) remember(all []T) {
	if len(all) < minCachedListLength || r.lacksRevisions.Load() {
		r.known.Store(nil)
		return
	}
	known := make(map[string]T, len(all))
	for _, object := range all {
		id, _ := object.version()
		known[id] = object
	}
	r.known.Store(&known)
}
