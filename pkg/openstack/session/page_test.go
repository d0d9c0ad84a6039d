package session

import (
	"bytes"
	"encoding/json"
	"testing"
)

// FuzzDecodePage checks that no page is accepted that is cut off or otherwise not JSON.
func FuzzDecodePage(f *testing.F) {
	const whole = `{"total": 1, "ports_links": [{"rel": "next", "href": "?marker=a"}], "other": {}, "ports": [{"id": "a"}, null]}`
	for end := range len(whole) + 1 {
		f.Add([]byte(whole[:end]))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		around, err := decodePage(bytes.NewReader(body), "ports", func(*object, int64) error { return nil })
		if err == nil && !json.Valid(body[:around.size]) || err != nil && string(body) == whole {
			t.Errorf("got %+v and %v", around, err)
		}
	})
}
