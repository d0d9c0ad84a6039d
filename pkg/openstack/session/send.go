package session

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
)

// Request is one call that is not a list. gophercloud sends it, but its option types are not used: they cannot
// distinguish "unchanged" from "none" in every field, and lack the newest ones.
type Request struct {
	Op      Operation
	Service Service
	// Path is the URL path after the API version, one segment per element. Each segment is validated with CheckID.
	Path  []string
	Query url.Values
	// Parent is the ID of the object under which a new object is created. If the parent does not exist, the call
	// returns cloud.ErrNotFound.
	Parent string
	// Revision makes the service reject the call with 412 if the object's revision has changed.
	Revision *int
	// Body is encoded as the JSON request body, and the response is decoded into Into. Either may be nil.
	Body, Into any
	// BodyAt replaces Body if the body depends on the microversion. If it returns an error, which should be a
	// *cloud.Error, the request is not sent.
	BodyAt func(minor int) (any, error)
}

func (r Request) bodyAt(minor int) (any, error) {
	if r.BodyAt == nil {
		return r.Body, nil
	}
	return r.BodyAt(minor)
}

// Send makes the call. Its errors are classified.
func (s *Session) Send(ctx context.Context, r Request) error {
	ctx, call := s.Begin(withLimit(ctx, r.Service.limit()), r.Op)
	call.service, call.path = r.Service, append(slices.Clone(r.Path), r.Parent)
	for _, segment := range r.Path {
		if err := CheckID(segment); err != nil {
			return call.Classify(err)
		}
	}
	return call.Classify(s.with(ctx, r.Service, func(client *gophercloud.ServiceClient, minor int) error {
		body, err := r.bodyAt(minor)
		if err != nil {
			return err
		}
		target := client.ServiceURL(r.Path...)
		if len(r.Query) > 0 {
			target += "?" + r.Query.Encode()
		}
		options := gophercloud.RequestOpts{JSONBody: body, JSONResponse: r.Into, OkCodes: []int{
			http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusNoContent,
		}}
		if r.Revision != nil {
			options.MoreHeaders = map[string]string{"If-Match": fmt.Sprintf("revision_number=%d", *r.Revision)}
		}
		response, err := client.Request(ctx, r.Op.Method, target, &options)
		if err != nil {
			return err
		}
		_ = response.Body.Close() // gophercloud has read it, and closed it unless it was empty
		return nil
	}))
}

// Listing describes one paginated list.
type Listing struct {
	Op      Operation
	Service Service
	// Path is the URL path after the API version, one segment per element.
	Path  []string
	Query url.Values
	// Key is the key of the list in the response; "" means the last segment of the path, with underscores.
	Key string
	// ProjectScoped restricts the list to the token's project: an admin would see all projects.
	ProjectScoped bool
	Paging        Paging
}

func (l Listing) key() string {
	return cmp.Or(l.Key, strings.ReplaceAll(l.Path[len(l.Path)-1], "-", "_"))
}

// Collect reads a whole list, as List does. Its errors are classified.
func Collect[T any](ctx context.Context, s *Session, l Listing) ([]T, error) {
	return Convert(ctx, s, l, keepEntry[T])
}

// Select is like Collect, but returns only the entries for which keep returns true. It does not hold the others in
// memory.
func Select[T any](ctx context.Context, s *Session, l Listing, keep func(*T) bool) ([]T, error) {
	return Convert(ctx, s, l, func(entry *T) *T {
		if keep(entry) {
			return entry
		}
		return nil
	})
}

// Convert is like Collect, but returns the result of convert for each entry, and skips entries for which that is nil.
// convert may be called again for the same entry if the list changes between its pages.
func Convert[T, U any](ctx context.Context, s *Session, l Listing, convert func(*T) *U) ([]U, error) {
	ctx, call := s.Begin(withLimit(ctx, l.Service.limit()), l.Op)
	call.service, call.path = l.Service, l.Path
	for _, segment := range l.Path {
		if err := CheckID(segment); err != nil {
			return nil, call.Classify(err)
		}
	}
	if l.ProjectScoped {
		project, err := s.Project(ctx)
		if err != nil {
			return nil, call.Classify(err)
		}
		if project != "" {
			l.Query = withParams(l.Query, url.Values{"project_id": {project}})
		}
	}
	var all []U
	err := s.With(ctx, l.Service, func(client *gophercloud.ServiceClient) (err error) {
		all, err = list[T, U]{
			client: client, collection: strings.Join(l.Path, "/"), key: l.key(), query: l.Query, paging: l.Paging, convert: convert,
		}.read(ctx)
		return err
	})
	return all, call.pageError(err)
}

// ListPage reads one page of a list. next is the query for the following page, or nil if this is the last one. Its
// errors are classified.
func ListPage[T any](ctx context.Context, s *Session, l Listing) (page []T, next url.Values, err error) {
	ctx, call := s.Begin(withLimit(ctx, l.Service.limit()), l.Op)
	call.service, call.path = l.Service, l.Path
	err = s.With(ctx, l.Service, func(client *gophercloud.ServiceClient) (err error) {
		page, next, err = Page[T](ctx, client, strings.Join(l.Path, "/")+"?"+l.Query.Encode(), l.key())
		return err
	})
	return page, next, call.Classify(err)
}
