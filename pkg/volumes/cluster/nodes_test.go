package cluster_test

import (
	"net/http"
	"testing"

	"underlay/pkg/volumes/block"
)

func TestHasNodeIn(t *testing.T) {
	a := newAPI(t)
	for text, want := range map[string]bool{`{"items": []}`: false, `{"items": [{"metadata": {"name": "node-0"}}]}`: true} {
		a.text = text
		if got, err := a.reader.HasNodeIn(t.Context(), "nova"); err != nil || got != want {
			t.Errorf("%s: got %t, %v", text, got, err)
		}
	}
	if got := a.heard.URL; got.Path != "/api/v1/nodes" || got.Query().Get("labelSelector") != block.TopologyZone+"=nova" {
		t.Errorf("asked for %s", got)
	}
	a.code = http.StatusForbidden
	if _, err := a.reader.HasNodeIn(t.Context(), "nova"); err == nil {
		t.Error("got no error for a list that is forbidden")
	}
}
