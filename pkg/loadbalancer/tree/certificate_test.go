package tree_test

import (
	"slices"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/tree"
)

func TestCertificate_References(t *testing.T) {
	pending := tree.Certificate{Secret: "web", Digest: "1"}.PendingRef()
	if !tree.IsPendingRef(pending) || tree.IsPendingRef("https://barbican/v1/secrets/1") {
		t.Errorf("%q is not told from a reference of Barbican", pending)
	}
	settings := tree.ListenerSettings{DefaultTLSContainerRef: &pending, SNIContainerRefs: []string{"b", pending}}
	if got := settings.Refs(); !slices.Equal(got, []string{pending, "b", pending}) {
		t.Errorf("got %v", got)
	}
	none := tree.ListenerSettings{DefaultTLSContainerRef: new("")}
	if got := none.Refs(); len(got) > 0 {
		t.Errorf("got %v, want nothing", got)
	}
}

func TestCertificate_LongSecretName(t *testing.T) {
	if got := tree.SecretLabel(strings.Repeat("x", 253)); len(got) != 175 || tree.SecretLabel("web") != "web" {
		t.Errorf("got %d characters", len(got))
	}
}
