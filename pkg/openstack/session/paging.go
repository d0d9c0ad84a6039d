package session

import (
	"errors"
	"net/url"
	"strconv"
)

// Paging is how a list continues after a page. No rule needs to know the page size, which each service's operator
// chooses. Nor does Underlay ask for one: with pagination_max_limit=-1 Octavia turns any limit into -1, which its
// database refuses (octavia/api/common/pagination.py, _parse_limit).
type Paging int

const (
	// ByLinks follows the links to the next page.
	ByLinks Paging = iota
	// ByMarkers is for lists that may go on without such a link. It asks for what follows the last entry, until nothing
	// does.
	ByMarkers
	// ByOffsets is for lists that take no marker.
	ByOffsets
)

// The services that have rules of their own.
const (
	neutronKind = "network"
	octaviaKind = "load-balancer"
)

const markerKey = "marker"

var (
	// errChanged means that an entry was removed between two pages, so that others may have been skipped.
	errChanged = errors.New("the list keeps changing while its pages are read")
	// errLoop means that a link leads to a page that was read before.
	errLoop = errors.New("pagination does not end: a page links to an earlier one")
)

// position identifies a page. The zero value is the first one.
type position struct {
	marker, limit string
	offset        int
	// guessed is true if no link has promised the page.
	guessed bool
	// overlaps is true if the page must begin with an entry that is known.
	overlaps bool
}

// query returns the list's own query for this page. Nothing else is taken from links: Octavia's drop the filters
// (_make_links), and Nova's keep one value of a repeated parameter (nova/api/openstack/common.py, _get_next_link).
func (at position) query(own url.Values) url.Values {
	paging := url.Values{}
	if at.marker != "" {
		paging.Set(markerKey, at.marker)
	}
	if at.limit != "" {
		paging.Set("limit", at.limit)
	}
	if at.offset > 0 {
		paging.Set("offset", strconv.Itoa(at.offset))
	}
	return after(own, paging)
}

// page is what the rules need to know about a page.
type page struct {
	envelope
	at position
	// entries is their number, fresh that of those which no earlier page had.
	entries, fresh int
	firstIsFresh   bool
	lastID         string
}

// linked returns the page that the link leads to, or nil.
func (p page) linked() *position {
	// An Octavia without a page size has sent everything. It links a next page all the same, with a limit that it
	// refuses itself.
	if p.next == nil || p.next.Get("limit") == "None" {
		return nil
	}
	return &position{marker: p.next.Get(markerKey), limit: pageSize(p.next)}
}

// afterLast returns the page after the last entry, or nil if this page has brought nothing.
func (p page) afterLast() *position {
	if p.fresh == 0 || p.lastID == "" {
		return nil
	}
	return &position{marker: p.lastID, limit: pageSize(p.previous), guessed: true}
}

// pageSize returns the limit in a link if it is a positive number.
func pageSize(link url.Values) string {
	if n, err := strconv.Atoi(link.Get("limit")); err == nil && n > 0 {
		return strconv.Itoa(n)
	}
	return ""
}

// atNextOffset returns the page after this one, or nil. It begins with the last entry of this one: if it does not,
// entries have moved up. Nova counts disks that it does not show, so that its pages may overlap by more
// (nova/api/openstack/compute/volume_attachments.py, index).
func (p page) atNextOffset(before page) (*position, error) {
	shrunk := p.total != nil && before.total != nil && *p.total < *before.total
	if shrunk || p.at.overlaps && (p.firstIsFresh || p.entries == 0) {
		return nil, errChanged
	}
	switch {
	case p.total != nil && p.at.offset+p.entries >= *p.total, p.total == nil && p.fresh == 0:
		return nil, nil
	case p.entries > 1:
		return &position{offset: p.at.offset + p.entries - 1, overlaps: true}, nil
	default:
		return &position{offset: p.at.offset + 1}, nil
	}
}
