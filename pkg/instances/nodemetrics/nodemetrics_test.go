package nodemetrics

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"underlay/internal/testing/kubetest"
)

func TestHandler(t *testing.T) {
	handler, node := Handler(), kubetest.NewNode("node-1")
	for name, c := range map[string]struct {
		change func()
		want   bool
	}{
		"still tainted": {func() { handler.OnUpdate(node, node) }, true},
		"initialized":   {func() { handler.OnUpdate(node, &v1.Node{ObjectMeta: node.ObjectMeta}) }, false},
		"deleted":       {func() { handler.OnDelete(cache.DeletedFinalStateUnknown{Key: node.Name}) }, false},
	} {
		handler.OnAdd(node, false)
		c.change()
		if got := uninitialized.DeleteLabelValues(node.Name); got != c.want {
			t.Errorf("%s: got a series: %v, want %v", name, got, c.want)
		}
	}
}
