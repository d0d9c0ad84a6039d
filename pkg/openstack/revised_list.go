package openstack

import (
	"context"
	"net/url"
	"sync/atomic"

	"underlay/pkg/openstack/session"
)

// longList is the length from which a list is compared by revisions.
const longList = 250

// revised is an object of Neutron whose revision_number rises with each change of what we read of it
// (neutron/services/revisions/revision_plugin.py; tags and a group's rules have revises_on_change).
type revised interface {
	version() (id string, revision int)
}

// revisedList reads all objects of a collection of the project, as they are now. Of a long list it reads IDs and
// revisions, and the rest only of objects that have changed. The zero value is ready for use.
type revisedList[T revised] struct {
	// known are the objects of the last list by ID, if it was long.
	known atomic.Pointer[map[string]T]
	// unrevised is true if Neutron lacks the extension standard-attr-revisions.
	unrevised atomic.Bool
}

// read returns the objects in no particular order, with at most two lists. Their slices are shared.
func (r *revisedList[T]) read(ctx context.Context, s *session.Session, l session.Listing) ([]T, error) {
	all, changed, err := r.compare(ctx, s, l)
	if err != nil {
		return nil, err
	}
	if all == nil || len(changed) > filterValues {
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

// compare returns the known objects that are unchanged, and the IDs of all others. same is nil if it cannot tell.
func (r *revisedList[T]) compare(ctx context.Context, s *session.Session, l session.Listing) (same []T, changed []string, err error) {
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
			r.unrevised.Store(true)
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

// addChanged appends the objects with these IDs. If Neutron refuses or ignores the filter, it returns a whole list.
func addChanged[T revised](ctx context.Context, s *session.Session, l session.Listing, same []T, ids []string) ([]T, error) {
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

func (r *revisedList[T]) remember(all []T) {
	if len(all) < longList || r.unrevised.Load() {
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
