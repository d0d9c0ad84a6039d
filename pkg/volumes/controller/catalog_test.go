package controller_test

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// editedCatalog replaces a pattern in the catalog of each token.
type editedCatalog struct {
	next                 http.RoundTripper
	pattern, replacement string
}

func (c editedCatalog) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := c.next.RoundTrip(r)
	if err != nil || !strings.HasSuffix(r.URL.Path, "/auth/tokens") {
		return answer, err
	}
	text, err := io.ReadAll(answer.Body)
	edited := regexp.MustCompile(c.pattern).ReplaceAll(text, []byte(c.replacement))
	if bytes.Equal(edited, text) {
		edited = nil // the test would prove nothing
	}
	answer.Header.Del("Content-Length")
	answer.Body, answer.ContentLength = io.NopCloser(bytes.NewReader(edited)), int64(len(edited))
	return answer, err
}

func TestCatalog_TypeVolume(t *testing.T) {
	const retired = `{"type":"volume","endpoints":[{"interface":"public","region":"RegionOne","url":"http://openstack.simulator/retired/v1"}]},`
	for name, catalog := range map[string]editedCatalog{
		"it is the only type":    {pattern: `"(block-storage|volumev3)"`, replacement: `"volume"`},
		"it is an old first one": {pattern: `"catalog":\s*\[`, replacement: `"catalog":[` + retired},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 1)
				p := w.start()
				catalog.next = p.connection.next
				p.connection.next = catalog
				w.want(p.create("pvc-1", 1).GetVolumeId(), "available")
			})
		})
	}
}
