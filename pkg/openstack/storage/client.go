package storage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/sharedread"
	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

// The newest microversions that we use. For Cinder
// (https://docs.openstack.org/cinder/latest/contributor/api_microversion_history.html):
//
//	3.3   why something asynchronous failed (messages)
//	3.13  groups; 3.14 their snapshots; 3.25 a group lists its volumes
//	3.27  attachments
//	3.42  a volume in use can grow
//	3.43  metadata of backups; 3.51 their zone
//	3.47  a volume can be created from a backup
//	3.64  a backup shows whether it is encrypted
//	3.66  snapshots of volumes in use need no force
//
// For Nova: 2.16 the state of the host, 2.20 attachments of shelved servers, 2.60 multiattach, 2.89 Cinder's attachment
// id. With an older cloud we use its latest microversion.
const (
	newestCinder = 71
	newestNova   = 90
)

const (
	extendInUse    = 42
	backupMetadata = 43
	fromBackup     = 47
	backupZone     = 51
)

// Options tune a Client.
type Options struct {
	// IgnoreMicroversion sends no microversion to Cinder, which then uses 3.0, except for backups ([BlockStorage]
	// ignore-volume-microversion).
	IgnoreMicroversion bool
}

// Client is the block storage client for one project of one cloud. It is safe for concurrent use.
type Client struct {
	session *session.Session
	cinder  session.Service
	// backups is Cinder too, but sends a microversion even with IgnoreMicroversion. A backup is identified by its
	// metadata, and 3.0 supports neither backup metadata nor creating a volume from a backup.
	backups session.Service
	nova    session.Service

	zones     *sharedread.Value[[]zone]
	novaZones *sharedread.Value[block.Zones]
}

// New returns a client that uses the session. It does not use the network.
func New(on *session.Session, options Options) *Client {
	c := &Client{
		session: on,
		cinder: session.Service{
			Kind: "block-storage", Aliases: []string{"volumev3", "block-store"}, Fallback: "volume", Version: "v3", Scoped: true,
			Minor: newestCinder, ClassifyError: classifyCinderError,
			Advice: "ask the cloud's operator for Cinder",
		},
		nova: session.Service{Kind: "compute", Version: "v2.1", Scoped: true, Minor: newestNova, Oldest: 1, ClassifyError: classifyNovaError},
	}
	c.backups = c.cinder
	if options.IgnoreMicroversion {
		c.cinder.Minor = 0
	}
	c.zones = sharedread.New(func(ctx context.Context) ([]zone, error) { return c.readZones(ctx, c.cinder) })
	c.novaZones = sharedread.New(c.readNovaZones)
	on.OnChange(c.zones.Invalidate)
	on.OnChange(c.novaZones.Invalidate)
	return c
}

// Run runs the session's background work until ctx ends (see session.Session.Run).
func (c *Client) Run(ctx context.Context) { c.session.Run(ctx, c.Check) }

var opProbe = session.Operation{Name: "volume_probe", Method: http.MethodGet}

// Check reports whether Cinder answers, by one small authenticated call.
func (c *Client) Check(ctx context.Context) error {
	var resp struct{}
	return c.session.Send(ctx, session.Request{
		Op: opProbe, Service: c.cinder, Path: []string{"volumes"}, Query: url.Values{"limit": {"1"}}, Into: &resp,
	})
}

// read gets one object by its id, the last segment of the path. An invalid ID counts as not found.
func read[T any](ctx context.Context, c *Client, r session.Request, key string) (T, error) {
	resp := map[string]T{}
	r.Into = &resp
	err := c.byID(ctx, r)
	return resp[key], err
}

// byID sends a request whose path ends with the ID of an object. If the ID is invalid, it returns cloud.ErrNotFound
// without a call.
func (c *Client) byID(ctx context.Context, r session.Request) error {
	if id := r.Path[len(r.Path)-1]; session.CheckID(id) != nil {
		return &cloud.Error{Class: cloud.ErrNotFound, Request: r.Op.Name, Message: fmt.Sprintf("%q is not an id", id)}
	}
	return c.session.Send(ctx, r)
}

// convert converts API objects to the driver's types.
func convert[From, To any](all []From, err error, one func(From) To) ([]To, error) {
	if err != nil {
		return nil, err
	}
	out := make([]To, 0, len(all))
	for _, from := range all {
		out = append(out, one(from))
	}
	return out, nil
}

// unsupported returns the error for a feature that an older Cinder does not support.
func unsupported(op session.Operation, minor int, what string) error {
	return &cloud.Error{
		Class: cloud.ErrUnsupported, Request: op.Name,
		Message: fmt.Sprintf("%s needs Block Storage API 3.%d", what, minor),
	}
}

// cinderTime is a time in Cinder's format: UTC, without a zone. An unparsable one becomes the zero time.
type cinderTime struct{ time.Time }

// UnmarshalJSON implements json.Unmarshaler.
func (c *cinderTime) UnmarshalJSON(text []byte) error {
	for _, layout := range []string{`"2006-01-02T15:04:05.999999"`, `"` + time.RFC3339 + `"`} {
		if at, err := time.Parse(layout, string(text)); err == nil {
			c.Time = at.UTC()
			return nil
		}
	}
	return nil
}

// isNotFoundOrUnsupported reports whether the error is cloud.ErrNotFound or cloud.ErrUnsupported.
func isNotFoundOrUnsupported(err error) bool {
	return errors.Is(err, cloud.ErrNotFound) || errors.Is(err, cloud.ErrUnsupported)
}
