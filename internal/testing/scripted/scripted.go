// Package scripted is a cloud that answers as a test says: the raw material of
// transports and of the classes of error, where the simulator is too well-behaved.
package scripted

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Token begins every token; the number of the login follows.
const Token = "gAAAAAB-token-"

// Cloud is an http.RoundTripper. Requests for tokens are answered by Keystone,
// or by a login where that is nil; all others by Service. n counts from 1.
type Cloud struct {
	Service  func(n int, r *http.Request) (*http.Response, error)
	Keystone func(n int, r *http.Request) (*http.Response, error)

	mu sync.Mutex
	// Calls, Bodies and Times are of what went to Service, to be read when
	// nothing is on its way.
	Calls  []*http.Request
	Bodies []string
	Times  []time.Time
	logins int
}

// RoundTrip implements http.RoundTripper.
func (c *Cloud) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	c.mu.Lock()
	if strings.HasSuffix(r.URL.Path, "/v3/auth/tokens") {
		c.logins++
		n := c.logins
		c.mu.Unlock()
		if c.Keystone != nil {
			return c.Keystone(n, r)
		}
		return Login(fmt.Sprint(Token, n), time.Hour), nil
	}
	c.Calls, c.Bodies, c.Times = append(c.Calls, r), append(c.Bodies, string(body)), append(c.Times, time.Now())
	n := len(c.Calls)
	c.mu.Unlock()
	return c.Service(n, r)
}

// Counts are how often somebody logged in, and asked for anything else.
func (c *Cloud) Counts() (logins, calls int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.logins, len(c.Calls)
}

// Gaps are the pauses between the calls.
func (c *Cloud) Gaps() []time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []time.Duration
	for i := 1; i < len(c.Times); i++ {
		out = append(out, c.Times[i].Sub(c.Times[i-1]))
	}
	return out
}

// Answer is a response; headers come as "Name: value".
func Answer(status int, body string, headers ...string) *http.Response {
	h := http.Header{"Content-Type": {"application/json"}, "X-Openstack-Request-Id": {"req-42"}}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		h.Set(name, value)
	}
	return &http.Response{StatusCode: status, Header: h, Body: io.NopCloser(strings.NewReader(body))}
}

// catalog says where the services are.
const catalog = `[
	{"type": "network", "endpoints": [{"interface": "public", "region": "RegionOne", "region_id": "RegionOne", "url": "http://cloud/network"}]},
	{"type": "compute", "endpoints": [{"interface": "public", "region": "RegionOne", "region_id": "RegionOne", "url": "http://cloud/compute/v2.1"}]},
	{"type": "block-storage", "endpoints": [{"interface": "public", "region": "RegionOne", "region_id": "RegionOne", "url": "http://cloud/volume/v3/p1"}]}
]`

// Login is the answer to a login of the project p1.
func Login(token string, lifetime time.Duration) *http.Response {
	now := time.Now().UTC()
	body := fmt.Sprintf(`{"token": {"expires_at": %q, "issued_at": %q, "project": {"id": "p1", "name": "demo"}, "catalog": %s}}`,
		now.Add(lifetime).Format(time.RFC3339Nano), now.Format(time.RFC3339Nano), catalog)
	return Answer(http.StatusCreated, body, "X-Subject-Token: "+token)
}
