package session

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"

	"underlay/internal/cloud"
)

// Limits in bytes of JSON, for one response and for all pages of a list together. The large one is for what grows with
// the project in the controller manager, whose Pod has 1 GiB: Neutron sends all ports in one response, about 12 MiB for
// 20,000. The CSI controller has 256 MiB, and needs only the small one.
const (
	smallLimit = 32 << 20
	largeLimit = 128 << 20
)

// Limits of a list whose entries or pages are too small for the limit in bytes to end it soon.
const (
	maxEntries = 200_000
	maxPages   = 5000
	// maxIdlePages is the number of pages in a row that may have no new entry.
	maxIdlePages = 100
)

// usualBytes is more than a usual response has. An error's body is cut there.
const usualBytes = 4 << 20

// limit returns the limit for the service's responses and lists.
func (s Service) limit() int64 {
	if s.Kind == neutronKind || s.Kind == octaviaKind {
		return largeLimit
	}
	return smallLimit
}

type limitKey struct{}

// withLimit sets the limit for requests made with the context. The default is smallLimit.
func withLimit(ctx context.Context, limit int64) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

func limitOf(ctx context.Context) int64 {
	if limit, ok := ctx.Value(limitKey{}).(int64); ok {
		return limit
	}
	return smallLimit
}

// beyondLimit returns the error for a response or a list that is too long. The request is not retried.
func beyondLimit(request, what string, limit int64, unit string) error {
	return &cloud.Error{
		Class: cloud.ErrUnavailable, Request: request,
		Message: fmt.Sprintf("the %s is longer than Underlay's limit of %d %s", what, limit, unit),
	}
}

// bodyReader reads the bodies of responses into memory.
type bodyReader struct {
	// large is held while a body grows beyond usualBytes, so that many endless ones cost little more than one.
	large sync.Mutex
}

// read returns the body in chunks: none is copied when the body grows, and each is released once it has been read.
func (b *bodyReader) read(r *http.Request, response *http.Response) (io.Reader, error) {
	limit, failed := limitOf(r.Context()), response.StatusCode >= http.StatusBadRequest
	var body net.Buffers
	size, err := readChunks(&body, response.Body, usualBytes)
	if err != nil || size < usualBytes || failed {
		return &body, err
	}
	if response.ContentLength <= limit {
		b.large.Lock()
		defer b.large.Unlock()
		if more, err := readChunks(&body, response.Body, limit+1-size); err != nil || size+more <= limit {
			return &body, err
		}
	}
	return nil, beyondLimit(requestName(r.Method, r.URL), "response", limit>>20, "MiB")
}

// readChunks appends at most n bytes to the body, and returns how many.
func readChunks(body *net.Buffers, from io.Reader, n int64) (total int64, err error) {
	for total < n {
		size := min(max(total, 2<<10), 1<<20, n-total)
		chunk := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
		read, err := chunk.ReadFrom(io.LimitReader(from, size))
		*body, total = append(*body, chunk.Bytes()), total+read
		if err != nil || read < size {
			return total, err
		}
	}
	return total, nil
}
