package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"

	"github.com/gophercloud/gophercloud/v2"

	"underlay/internal/cloud"
)

// maxListPasses is the number of attempts to read a list that changes between its pages.
const maxListPasses = 3

// List reads all pages of a collection by following their links, with the controller manager's size limit. T must be a
// struct. Entries with the same ID field are returned once. List returns either the complete collection or an error.
func List[T any](ctx context.Context, client *gophercloud.ServiceClient, collection string, query url.Values, key string) ([]T, error) {
	return list[T, T]{client: client, collection: collection, query: query, key: key, convert: keepEntry[T]}.read(withLimit(ctx, largeLimit))
}

func keepEntry[T any](entry *T) *T { return entry }

// list describes how to read a collection of T into a slice of U.
type list[T, U any] struct {
	client          *gophercloud.ServiceClient
	collection, key string
	query           url.Values
	paging          Paging
	// convert returns the result's element for an entry, or nil to skip the entry.
	convert func(*T) *U
}

// read reads all pages. It starts again if the collection changes between two pages.
func (l list[T, U]) read(ctx context.Context) ([]U, error) {
	for n := 1; ; n++ {
		r := &listPass[T, U]{list: l, seen: map[string]bool{}}
		err := r.run(ctx)
		switch {
		case err == nil:
			return r.result(), nil
		case errors.Is(err, errLoop) && l.client.Type == octaviaKind && !l.query.Has("limit"):
			// With allow_sorting=false Octavia ignores markers. This limit lifts the page size, whatever it is
			// (octavia/api/common/pagination.py, apply and _parse_limit).
			l.query = withParams(l.query, url.Values{"limit": {"0"}})
		case n < maxListPasses && (errors.Is(err, errChanged) || r.pages > 0 && isMarkerGone(err)):
		case n > 1 || r.pages > 0:
			return nil, &laterPageError{err}
		default:
			return nil, err
		}
	}
}

// isMarkerGone reports whether an error for a page after the first means that the marker object was deleted. Nova and
// Octavia return 400 for that, and Neutron and Cinder return 404.
func isMarkerGone(err error) bool {
	return gophercloud.ResponseCodeIs(err, http.StatusBadRequest) || gophercloud.ResponseCodeIs(err, http.StatusNotFound)
}

// listPass is one pass over the pages of a list.
type listPass[T, U any] struct {
	list[T, U]
	kept []*U // pointers, so that large structs are not copied as the slice grows
	// seen has the IDs of all entries, and distinct is their number, including those without an ID.
	seen                       map[string]bool
	distinct, pages, idlePages int
	size                       int64
}

func (r *listPass[T, U]) run(ctx context.Context) error {
	var first, before page
	visited := map[position]bool{}
	for at := new(position); at != nil; {
		if err := r.checkProgress(visited[*at]); err != nil {
			return err
		}
		visited[*at] = true
		p, err := r.readPage(ctx, *at)
		if at.guessed && gophercloud.ResponseCodeIs(err, http.StatusBadRequest) {
			return nil // the list takes no marker, so it has no pages
		}
		if err != nil {
			return err
		}
		if at, err = r.next(ctx, p, before); err != nil {
			return err
		}
		if before = p; r.pages == 1 {
			first = p
		}
	}
	if first.total != nil && r.distinct < *first.total { // Barbican promises no order
		return errChanged
	}
	return nil
}

func (r *listPass[T, U]) result() []U {
	all := slices.Grow([]U(nil), len(r.kept))
	for _, entry := range r.kept {
		all = append(all, *entry)
	}
	return all
}

// checkProgress returns an error if the list appears to be endless. visited is true if the next page has been read
// before.
func (r *listPass[T, U]) checkProgress(visited bool) error {
	switch {
	case visited:
		return errLoop
	case r.pages == maxPages:
		return r.errExceeds(maxPages, "pages")
	case r.idlePages == maxIdlePages:
		return r.errExceeds(maxIdlePages, "pages in a row without a new entry")
	}
	return nil
}

func (r *listPass[T, U]) errExceeds(limit int64, unit string) error {
	return errLimitExceeded("GET /"+r.collection, "list", limit, unit)
}

func (r *listPass[T, U]) path(query url.Values) string {
	if len(query) == 0 {
		return r.collection
	}
	return r.collection + "?" + query.Encode()
}

// readPage adds the entries of one page.
func (r *listPass[T, U]) readPage(ctx context.Context, at position) (p page, err error) {
	p.at = at
	limit, idOf := limitOf(ctx), idGetter[T]()
	p.envelope, err = readPage(ctx, r.client, r.path(at.query(r.query)), r.key, func(entry *T, size int64) error {
		p.entries, p.lastID = p.entries+1, idOf(entry)
		switch {
		case r.size+size > limit:
			return r.errExceeds(limit>>20, "MiB")
		case p.lastID != "" && r.seen[p.lastID]:
			return nil
		case r.distinct == maxEntries:
			return r.errExceeds(maxEntries, "entries")
		}
		r.seen[p.lastID], r.distinct, p.newEntries = true, r.distinct+1, p.newEntries+1
		p.firstIsNew = p.firstIsNew || p.entries == 1
		if kept := r.convert(entry); kept != nil {
			r.kept = append(r.kept, kept)
		}
		return nil
	})
	if err != nil {
		return p, err
	}
	r.pages, r.idlePages, r.size = r.pages+1, r.idlePages+1, r.size+p.size
	if p.newEntries > 0 {
		r.idlePages = 0
	}
	return p, nil
}

// idGetter returns a function that returns the ID field of an entry, or "" if T has no such field.
func idGetter[T any]() func(*T) string {
	field, found := reflect.TypeFor[T]().FieldByName("ID")
	if !found {
		return func(*T) string { return "" }
	}
	return func(entry *T) string { return reflect.ValueOf(entry).Elem().FieldByIndex(field.Index).String() }
}

// next returns the page after p, or nil.
func (r *listPass[T, U]) next(ctx context.Context, p, before page) (*position, error) {
	// Neutron may omit the link to the next page too early, because it removes the entries that its policy hides before
	// it checks whether the page is full (neutron/pecan_wsgi/hooks, PolicyHook and QueryParametersHook). A link to the
	// previous page shows that Neutron is paginating, so that there may be more pages.
	pagedByNeutron := r.client.Type == neutronKind && p.previous != nil
	switch {
	case r.paging == ByOffsets:
		return p.atNextOffset(before)
	case pagedByNeutron && p.next == nil && p.entries == 0 && p.at.marker != "" && !p.at.guessed:
		return nil, r.checkMarker(ctx, p.at.marker)
	case pagedByNeutron, r.paging == ByMarkers:
		return cmp.Or(p.linkedPage(), p.afterLast()), nil
	default:
		return p.linkedPage(), nil
	}
}

// checkMarker returns errChanged if the marker object was deleted. For plugins without native pagination, Neutron
// returns an empty page both then and at the end of the list (neutron/api/api_common.py, PaginationEmulatedHelper).
func (r *listPass[T, U]) checkMarker(ctx context.Context, id string) error {
	found, _, err := Page[struct{}](ctx, r.client, r.path(withParams(r.query, url.Values{"id": {id}})), r.key)
	if err == nil && len(found) == 0 {
		return errChanged
	}
	return err
}

// withParams returns a copy of query with the parameters of other set.
func withParams(query, other url.Values) url.Values {
	out := maps.Clone(query)
	if out == nil {
		out = url.Values{}
	}
	maps.Copy(out, other)
	return out
}

// laterPageError is the error of a page that is not the first.
type laterPageError struct{ err error }

// Error returns the text of the page's error.
func (e *laterPageError) Error() string { return e.err.Error() }

// Unwrap returns the page's error.
func (e *laterPageError) Unwrap() error { return e.err }

// Get sends a GET request to the URL, and decodes the JSON response.
func Get(ctx context.Context, client *gophercloud.ServiceClient, url string, into any) error {
	response, err := client.Get(ctx, url, into, nil)
	if err != nil {
		return err
	}
	return response.Body.Close() // gophercloud has read and closed it, although that is not documented
}

// ListError classifies the error of a list. If the pagination marker object is deleted in the meantime, the services
// return 400 or 404; the list must then be read again.
func (c *Call) ListError(err error) error {
	classified := c.Classify(err)
	var cloudErr *cloud.Error
	if errors.As(classified, &cloudErr) && (errors.Is(cloudErr.Class, cloud.ErrNotFound) || errors.Is(cloudErr.Class, cloud.ErrInvalid)) {
		cloudErr.Class = cloud.ErrUnavailable
	}
	return classified
}

// pageError classifies the error of a list: that of the first page as usual, that of a later page as ListError does.
func (c *Call) pageError(err error) error {
	var later *laterPageError
	if errors.As(err, &later) {
		return c.ListError(err)
	}
	return c.Classify(err)
}

// CheckID returns an error for an ID that is empty or would change the meaning of a URL. IDs need this check because
// they may come from annotations and configuration files.
func CheckID(id string) error {
	for _, r := range id {
		letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		if !letter && r != '-' && r != '_' {
			return &cloud.Error{Class: cloud.ErrInvalid, Request: "find", Message: fmt.Sprintf("%q is not an id", id)}
		}
	}
	if id == "" {
		return &cloud.Error{Class: cloud.ErrInvalid, Request: "find", Message: "an id is empty"}
	}
	return nil
}
