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
	// Path is below the service's version, one segment per element; IDs among them are validated.
	Path  []string
	Query url.Values
	// Parent is the ID of the object that a new one belongs to. If it does not exist, the error is cloud.ErrNotFound
	// too.
	Parent string
	// Revision makes the service reject the call with 412 if the object's revision has changed.
	Revision *int
	// Body and Into are JSON; nil is none.
	Body, Into any
	// BodyAt builds the body for a microversion, if it depends on that. Its error ends the call before it is sent, and
	// should be a *cloud.Error.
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
	ctx, created := s.Begin(withLimit(ctx, r.Service.limit()), r.Op)
	created.service, created.path = r.Service, append(slices.Clone(r.Path), r.Parent)
	for _, segment := range r.Path {
		if err := CheckID(segment); err != nil {
			return created.Classify(err)
		}
	}
	return created.Classify(s.with(ctx, r.Service, func(client *gophercloud.ServiceClient, minor int) error {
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
	// Path is below the service's version.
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
	return Convert(ctx, s, l, whole[T])
}

// Select is Collect for the entries that keep accepts. The others take no memory.
func Select[T any](ctx context.Context, s *Session, l Listing, keep func(*T) bool) ([]T, error) {
	return Convert(ctx, s, l, func(entry *T) *T {
		if keep(entry) {
			return entry
		}
		return nil
	})
}

// Convert is Collect that keeps of each entry only what convert returns, unless that is nil. convert sees an entry
// again if the list changes between its pages.
func Convert[T, U any](ctx context.Context, s *Session, l Listing, convert func(*T) *U) ([]U, error) {
	ctx, created := s.Begin(withLimit(ctx, l.Service.limit()), l.Op)
	created.service, created.path = l.Service, l.Path
	for _, segment := range l.Path {
		if err := CheckID(segment); err != nil {
			return nil, created.Classify(err)
		}
	}
	if l.ProjectScoped {
		project, err := s.Project(ctx)
		if err != nil {
			return nil, created.Classify(err)
		}
		if project != "" {
			l.Query = after(l.Query, url.Values{"project_id": {project}})
		}
	}
	var all []U
	err := s.With(ctx, l.Service, func(client *gophercloud.ServiceClient) (err error) {
		all, err = list[T, U]{
			client: client, collection: strings.Join(l.Path, "/"), key: l.key(), query: l.Query, paging: l.Paging, convert: convert,
		}.read(ctx)
		return err
	})
	return all, created.pageError(err)
}

// ListPage reads one page of a list, which may have more: next is the query that
// continues it, nil at the end. Its errors are classified.
func ListPage[T any](ctx context.Context, s *Session, l Listing) (page []T, next url.Values, err error) {
	ctx, created := s.Begin(withLimit(ctx, l.Service.limit()), l.Op)
	created.service, created.path = l.Service, l.Path
	err = s.With(ctx, l.Service, func(client *gophercloud.ServiceClient) (err error) {
		page, next, err = Page[T](ctx, client, strings.Join(l.Path, "/")+"?"+l.Query.Encode(), l.key())
		return err
	})
	return page, next, created.Classify(err)
}
