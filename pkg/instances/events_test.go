package instances_test

import (
	"regexp"
	"testing"
	"testing/synctest"
	"time"
)

// A Node without a provider ID is removed with its server too, so no event may promise that it is kept.
func TestEvents_NoPromiseToKeepNodeWithoutProviderID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLifecycle(t, nil)
		server, node := w.joined("n1", providerID(""))
		time.Sleep(time.Minute)
		w.describe(node)
		w.cloud.DeleteServer(server.ID)
		time.Sleep(10 * time.Minute)
		if _, err := w.inst.InstanceMetadata(w.ctx, node); err == nil || w.count("NodeNotInitialized") != 1 || w.count("NodeServerNotFound") != 1 {
			t.Fatalf("got error %v and events %q, want an error and both events", err, w.events)
		}
		promise := regexp.MustCompile("not (deleted|removed)")
		for _, event := range w.events {
			if promise.MatchString(event) {
				t.Errorf("got %q", event)
			}
		}
	})
}
