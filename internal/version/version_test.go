package version_test

import (
	"testing"

	base "k8s.io/component-base/version"

	"underlay/internal/version"
)

func TestGet(t *testing.T) {
	if got := version.Get(); got != version.Release {
		t.Errorf("without linker flags: got %s, want %s", got, version.Release)
	}
	before := base.Get().GitVersion
	t.Cleanup(func() { _ = base.SetDynamicVersion(before) })
	if err := base.SetDynamicVersion("v0.0.0-other"); err != nil {
		t.Fatal(err)
	}
	if got := version.Get(); got != "v0.0.0-other" {
		t.Errorf("got %s, want the version that component-base was given", got)
	}
}
