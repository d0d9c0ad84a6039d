package storage

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
)

// filtered lists the objects for which keep returns true. It also sends key=value as a filter, but only to save
// traffic, because the cloud's operator chooses which filters Cinder allows. Cinder ignores any other filter before
// microversion 3.31, and rejects it from then on (cinder/api/common.py, reject_invalid_filters).
func filtered[T any](ctx context.Context, c *Client, l session.Listing, key, value string, keep func(*T) bool) ([]T, error) {
	with := l
	with.Query = withParameter(l.Query, key, value)
	found, err := session.Select(ctx, c.session, with, keep)
	if isFilterRefused(err) {
		return session.Select(ctx, c.session, l, keep)
	}
	return found, err
}

func isFilterRefused(err error) bool {
	var refusal *cloud.Error
	return errors.As(err, &refusal) && errors.Is(refusal.Class, cloud.ErrInvalid) && strings.Contains(refusal.Message, "Invalid filters")
}

// named lists the objects with exactly this name.
func named[T any](ctx context.Context, c *Client, l session.Listing, name string, field func(T) string) ([]T, error) {
	return filtered(ctx, c, l, "name", name, func(one *T) bool { return field(*one) == name })
}

// page reads one page, oldest first, and the marker of the next. The operator's osapi_max_limit may make it shorter
// than limit.
func page[T any](ctx context.Context, c *Client, l session.Listing, marker string, limit int) (found []T, next string, err error) {
	l.Query = withParameter(withParameter(l.Query, "sort", "created_at:asc"), "marker", marker)
	if limit > 0 {
		l.Query.Set("limit", strconv.Itoa(limit))
	}
	found, more, err := session.ListPage[T](ctx, c.session, l)
	if next = more.Get("marker"); next != "" && next == marker {
		return nil, "", &cloud.Error{Class: cloud.ErrUnavailable, Request: l.Op.Name, Message: "pagination does not end: a page links to itself"}
	}
	return found, next, err
}

// pageOfVolume is like page, but returns only the objects of one volume, unless volumeID is "". If Cinder does not
// allow that filter, a page may be empty although more pages follow.
func pageOfVolume[T any](
	ctx context.Context, c *Client, l session.Listing, volumeID, marker string, limit int, field func(T) string,
) (found []T, next string, err error) {
	with := l
	with.Query = withParameter(l.Query, "volume_id", volumeID)
	if found, next, err = page[T](ctx, c, with, marker, limit); isFilterRefused(err) {
		found, next, err = page[T](ctx, c, l, marker, limit)
	}
	return slices.DeleteFunc(found, func(one T) bool { return volumeID != "" && field(one) != volumeID }), next, err
}

// withParameter returns a copy of the query with the parameter, unless that is empty.
func withParameter(query url.Values, key, value string) url.Values {
	out := url.Values{}
	maps.Copy(out, query)
	if value != "" {
		out.Set(key, value)
	}
	return out
}
