package tree_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/loadbalancer/tree"
)

// An empty reference is not set, and a CA verifies nothing while TLS is off.
func TestPoolSettings_Certificates(t *testing.T) {
	for name, tc := range map[string]struct {
		settings            tree.PoolSettings
		certificates, hasCA bool
	}{
		"no settings":          {},
		"empty references":     {settings: tree.PoolSettings{TLSEnabled: new(true), TLSContainerRef: new(""), CATLSContainerRef: new("")}},
		"a client certificate": {settings: tree.PoolSettings{TLSEnabled: new(true), TLSContainerRef: new("client")}, certificates: true},
		"a CA without TLS":     {settings: tree.PoolSettings{TLSEnabled: new(false), CATLSContainerRef: new("ca")}, certificates: true},
		"a CA with TLS":        {settings: tree.PoolSettings{TLSEnabled: new(true), CATLSContainerRef: new("ca")}, certificates: true, hasCA: true},
	} {
		if certificates, hasCA := tc.settings.HasCertificates(), tc.settings.HasCA(); certificates != tc.certificates || hasCA != tc.hasCA {
			t.Errorf("%s: got certificates: %t, and a CA: %t; want %t and %t", name, certificates, hasCA, tc.certificates, tc.hasCA)
		}
	}
}

func TestPoolSettings_TLSOmitsOtherSettings(t *testing.T) {
	want := tree.PoolSettings{TLSEnabled: new(true), CATLSContainerRef: new("ca"), TLSVersions: []string{"TLSv1.3"}}
	all := want
	all.AdminUp, all.Method, all.Persistence = new(false), new("SOURCE_IP"), &tree.Persistence{Type: "SOURCE_IP"}
	if diff := cmp.Diff(want, all.TLS()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if all.Method == nil {
		t.Error("TLS has changed its receiver")
	}
}

func TestListenerSettings_TLSOmitsOtherSettings(t *testing.T) {
	want := tree.ListenerSettings{
		DefaultTLSContainerRef: new("default"), SNIContainerRefs: []string{"other"},
		TLSVersions: []string{"TLSv1.3"}, TLSCiphers: new("HIGH"), ALPNProtocols: []string{"h2"},
	}
	all := want
	all.AdminUp, all.AllowedCIDRs, all.ClientAuthentication = new(false), []string{"10.0.0.0/8"}, new("MANDATORY")
	if diff := cmp.Diff(want, all.TLS()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestListener_TerminatesTLS(t *testing.T) {
	for protocol, want := range map[tree.Protocol]bool{tree.TerminatedHTTPS: true, tree.HTTPS: false, tree.HTTP: false} {
		if got := (&tree.Listener{Protocol: protocol}).TerminatesTLS(); got != want {
			t.Errorf("%s: got %t, want %t", protocol, got, want)
		}
	}
	if (*tree.Listener)(nil).TerminatesTLS() {
		t.Error("a missing listener terminates TLS")
	}
}

func TestListener_RequiresClientCertificate(t *testing.T) {
	for mode, want := range map[string]bool{"MANDATORY": true, "OPTIONAL": false, "NONE": false} {
		listener := tree.Listener{Settings: tree.ListenerSettings{ClientAuthentication: &mode}}
		if got := listener.RequiresClientCertificate(); got != want {
			t.Errorf("%s: got %t, want %t", mode, got, want)
		}
	}
}
