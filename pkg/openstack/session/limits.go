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

// Size limits in bytes of JSON. Each applies to one response, and to all pages of a list together. largeLimit is for
// the controller manager's lists that grow with the project: its Pod has 1 GiB of memory, and Neutron sends all ports
// in one response, about 12 MiB for 20,000. The CSI controller has 256 MiB, and needs only smallLimit.
const (
	smallLimit = 32 << 20
	largeLimit = 128 << 20
)

// These limits end an endless list whose entries or pages are too small to reach the size limit soon.
const (
	maxEntries = 200_000
	maxPages   = 5000
	// maxIdlePages is the number of pages in a row that may have no new entry.
	maxIdlePages = 100
)

// largeBodyThreshold is larger than any usual response. The body of an error response is truncated at this size.
const largeBodyThreshold = 4 << 20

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

// errLimitExceeded returns the error for a response or a list that is too long. The request is not retried.
func errLimitExceeded(request, what string, limit int64, unit string) error {
	return &cloud.Error{
		Class: cloud.ErrUnavailable, Request: request,
		Message: fmt.Sprintf("the %s is longer than Underlay's limit of %d %s", what, limit, unit),
	}
}

// bodyReader reads the bodies of responses into memory.
type bodyReader struct {
	// large is held while a body larger than largeBodyThreshold is read. Such bodies are read one at a time, so that
	// many endless responses use little more memory than one.
	large sync.Mutex
}

// read reads the response body into memory. It stores the body in chunks, so that nothing is copied as the body grows,
// and each chunk is freed once the caller has read it.
func (b *bodyReader) read(r *http.Request, response *http.Response) (io.Reader, error) {
	limit, failed := limitOf(r.Context()), response.StatusCode >= http.StatusBadRequest
	var body net.Buffers
	size, err := readChunks(&body, response.Body, largeBodyThreshold)
	if err != nil || size < largeBodyThreshold || failed {
		return &body, err
	}
	if response.ContentLength <= limit {
		b.large.Lock()
		defer b.large.Unlock()
		if more, err := readChunks(&body, response.Body, limit+1-size); err != nil || size+more <= limit {
			return &body, err
		}
	}
	return nil, errLimitExceeded(requestName(r.Method, r.URL), "response", limit>>20, "MiB")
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
