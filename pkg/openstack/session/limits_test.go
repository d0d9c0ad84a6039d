package session

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"underlay/internal/cloud"
	"underlay/internal/testing/skip"
)

// countedBody is a body without end that counts what is read of it.
type countedBody struct{ read *int }

func (c countedBody) Read(p []byte) (int, error) {
	*c.read += len(p)
	return len(p), nil
}

func TestLimits_EndlessResponse(t *testing.T) {
	for _, test := range []struct {
		name          string
		service       Service
		status        int
		length        int64
		mebibytesRead int
		want          string
	}{
		{"Neutron", network, 200, -1, 128, "limit of 128 MiB"},
		{"Nova", compute, 200, -1, 32, "limit of 32 MiB"},
		{"with its length", network, 200, 400 << 20, 4, "limit of 128 MiB"},
		{"an error page", network, 404, -1, 4, "404"},
	} {
		synctest.Test(t, func(t *testing.T) {
			read := 0
			cloudy := &script{Service: func(int, *http.Request) (*http.Response, error) {
				out := answer(test.status, "")
				out.Body, out.ContentLength = io.NopCloser(countedBody{&read}), test.length
				return out, nil
			}}
			err := newTestClient(t, cloudy).Send(t.Context(), Request{Op: opRouterGet, Service: test.service, Path: []string{"x"}, Into: &object{}})
			if !errors.Is(err, cloud.ErrUnavailable) || !strings.Contains(err.Error(), test.want) || read>>20 != test.mebibytesRead {
				t.Errorf("%s: got %v after %d MiB, want %q after %d MiB, without a retry", test.name, err, read>>20, test.want, test.mebibytesRead)
			}
		})
	}
}

func TestLimits_EndlessList(t *testing.T) {
	skip.Slow(t)
	for _, test := range []struct {
		entries, padding, calls int
		want                    string
	}{
		{1, 1 << 20, 32, "limit of 32 MiB"},
		{1000, 0, 201, "limit of 200000 entries"},
		{1, 0, 5000, "limit of 5000 pages"},
		{0, 0, 100, "limit of 100 pages in a row without a new entry"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cloudy := &script{Service: func(n int, _ *http.Request) (*http.Response, error) {
				entries := make([]string, test.entries)
				for i := range entries {
					entries[i] = fmt.Sprintf(`{"id": "%d-%d", "other": "%s"}`, n, i, strings.Repeat("x", test.padding))
				}
				return answer(200, fmt.Sprintf(`{"servers": [%s], "servers_links": [{"rel": "next", "href": "?marker=%d"}]}`, strings.Join(entries, ","), n)), nil
			}}
			_, err := newTestClient(t, cloudy).Servers(t.Context())
			if _, calls := cloudy.Counts(); !errors.Is(err, cloud.ErrUnavailable) || !strings.Contains(err.Error(), test.want) || calls != test.calls {
				t.Errorf("got %v after %d calls, want %q after %d", err, calls, test.want, test.calls)
			}
		})
	}
}

func TestLimits_LargestList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := make([]string, 200_000)
		for i := range ids {
			ids[i] = fmt.Sprintf("%036d", i)
		}
		cloudy := &script{Service: func(int, *http.Request) (*http.Response, error) { return portsPage("", ids...), nil }}
		if ports, err := newTestClient(t, cloudy).Ports(t.Context()); err != nil || len(ports) != len(ids) {
			t.Errorf("got %d ports and %v, want %d", len(ports), err, len(ids))
		}
	})
}

// A link is good for its marker and its limit, whatever has become of the rest.
func TestList_MangledLinksAndEmptyPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloudy := &script{Service: func(n int, _ *http.Request) (*http.Response, error) {
			return []*http.Response{
				portsPage("http://[no host/?fields=['id','name']&project_id=&limit=2&marker=b", "a", "b"),
				portsPage("/?fields=name&limit=-1&marker=d"),
				portsPage("", "b", "e"),
			}[n-1], nil
		}}
		if ports, err := newTestClient(t, cloudy).Ports(t.Context()); err != nil || fmt.Sprint(ports) != "[{a } {b } {e }]" {
			t.Fatalf("got %v and %v, want a, b and e", ports, err)
		}
		for i, paging := range []url.Values{{}, {"limit": {"2"}, "marker": {"b"}}, {"marker": {"d"}}} {
			if got, want := cloudy.Calls[i].URL.RawQuery, withParams(cloudy.Calls[0].URL.Query(), paging).Encode(); got != want {
				t.Errorf("page %d: got the query %s, want %s", i+1, got, want)
			}
		}
	})
}
