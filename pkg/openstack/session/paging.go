package session

import (
	"errors"
	"net/url"
	"strconv"
)

// Paging selects how the next page of a list is found. No method depends on the page size, which each service's
// operator chooses. Underlay does not request a page size either, because with pagination_max_limit=-1 Octavia turns
// any limit into -1, which its database rejects (octavia/api/common/pagination.py, _parse_limit).
type Paging int

const (
	// ByLinks follows the links to the next page.
	ByLinks Paging = iota
	// ByMarkers is for lists that may have more pages although there is no link. It requests the entries after the last
	// one, until a page has no new entry.
	ByMarkers
	// ByOffsets is for lists that take no marker.
	ByOffsets
)

// The types of the services that need special handling.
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
	// guessed is true if no link pointed to the page, so it may not exist.
	guessed bool
	// overlaps is true if the page must begin with an entry that was already read.
	overlaps bool
}

// query returns the list's original query with the paging parameters for this page. No other parameter is taken from a
// link, because Octavia's links drop the filters (_make_links), and Nova's keep only one value of a repeated parameter
// (nova/api/openstack/common.py, _get_next_link).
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
	return withParams(own, paging)
}

// page has the facts about a page that determine which page is read next.
type page struct {
	envelope
	at position
	// entries is the number of entries on the page. newEntries counts those that were on no earlier page.
	entries, newEntries int
	firstIsNew          bool
	lastID              string
}

// linkedPage returns the page that the link leads to, or nil.
func (p page) linkedPage() *position {
	// If Octavia has no page size, it returns all entries at once. It still links to a next page, with limit=None,
	// which it would reject.
	if p.next == nil || p.next.Get("limit") == "None" {
		return nil
	}
	return &position{marker: p.next.Get(markerKey), limit: pageSize(p.next)}
}

// afterLast returns the position after this page's last entry, or nil if the page had no new entry.
func (p page) afterLast() *position {
	if p.newEntries == 0 || p.lastID == "" {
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

// atNextOffset returns the position of the next page by offset, or nil at the end of the list. Consecutive pages
// overlap by one entry. If a page does not begin with a known entry, an earlier entry was deleted and others may have
// been skipped, so it returns errChanged. Nova's pages may overlap by more, because its offset counts disks that it
// does not show (nova/api/openstack/compute/volume_attachments.py, index).
func (p page) atNextOffset(before page) (*position, error) {
	shrunk := p.total != nil && before.total != nil && *p.total < *before.total
	if shrunk || p.at.overlaps && (p.firstIsNew || p.entries == 0) {
		return nil, errChanged
	}
	switch {
	case p.total != nil && p.at.offset+p.entries >= *p.total, p.total == nil && p.newEntries == 0:
		return nil, nil
	case p.entries > 1:
		return &position{offset: p.at.offset + p.entries - 1, overlaps: true}, nil
	default:
		return &position{offset: p.at.offset + 1}, nil
	}
}
