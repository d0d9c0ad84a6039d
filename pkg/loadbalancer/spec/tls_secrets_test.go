package spec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestCertificates_Sources(t *testing.T) {
	const refs, secrets, sni = "default-tls-container-ref", "tls-secrets", "sni-container-refs"
	for name, tt := range map[string]struct {
		annotations map[string]string
		// want are the Secrets that are read, or a part of the complaint.
		want string
	}{
		"for the Service":                        {map[string]string{secrets: "b, a"}, "[a b]"},
		"for a port":                             {map[string]string{"port.https." + secrets: "a"}, "[a]"},
		"not for one port":                       {map[string]string{secrets: "a", "port.http." + secrets: ""}, "[a]"},
		"both for the Service":                   {map[string]string{secrets: "a", refs: cert}, "cannot be used together with loadbalancer.openstack.org/default-tls-container-ref; remove one of them"},
		"both for a port":                        {map[string]string{"port.https." + secrets: "a", "port.https." + sni: cert}, "cannot be used together with loadbalancer.openstack.org/port.https.sni-container-refs"},
		"a reference for the port wins":          {map[string]string{secrets: "a", "port.https." + refs: cert, "port.http.protocol": "tcp"}, "[]"},
		"Secrets for the port win":               {map[string]string{refs: cert, "port.https." + secrets: "a"}, "[a]"},
		"no name of a Secret":                    {map[string]string{secrets: "shop/a"}, `"shop/a" is not the name of a Secret`},
		"a port that passes everything on":       {map[string]string{"port.https." + secrets: "a", "port.https.protocol": "tcp"}, "needs a port that is terminated-https"},
		"a port without Secrets and certificate": {map[string]string{"port.https.protocol": "terminated-https"}, "specify it with tls-secrets or default-tls-container-ref"},
	} {
		n := worker("n1", "10.0.0.11")
		in := input(annotated(tt.annotations), n)
		w, err := spec.Read(in)
		got := fmt.Sprint(w.Secrets())
		if err != nil {
			got = err.Error()
		}
		if tt.want == "[]" && got != tt.want || !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
	in := input(annotated(map[string]string{secrets: "a"}))
	in.Config.ContainerStore = "external"
	if _, err := spec.Read(in); err == nil || !strings.Contains(err.Error(), "container-store in cloud.conf is external") {
		t.Errorf("without Barbican: got %v", err)
	}
}

// TestCertificates_PerPort is the table of certify.
func TestCertificates_PerPort(t *testing.T) {
	foreign, stored := "by-hand", tree.Certificate{Ref: "old"}
	ends := func(def string, sni ...string) *tree.Listener {
		return &tree.Listener{Protocol: tree.TerminatedHTTPS, Port: 443, Settings: tree.ListenerSettings{DefaultTLSContainerRef: &def, SNIContainerRefs: sni}}
	}
	passes := &tree.Listener{Protocol: tree.HTTPS, Port: 443, Pool: &tree.Pool{Protocol: tree.HTTPS}}
	for name, tt := range map[string]struct {
		a, b   string // the references that the Secrets a and b give
		actual *tree.Listener
		want   string // protocol, default, SNI
	}{
		"new":                          {"1", "2", nil, "TERMINATED_HTTPS 1 [2]"},
		"new, without the default one": {"", "2", nil, "TERMINATED_HTTPS 2 []"},
		"new, without the other one":   {"1", "", nil, "TERMINATED_HTTPS 1 []"},
		"new, without any":             {"", "", nil, "none"},
		"it is renewed":                {"1", "2", ends("old", "old"), "TERMINATED_HTTPS 1 [2]"},
		"it had others":                {"1", "2", ends(foreign, foreign), "TERMINATED_HTTPS 1 [2]"},
		"without the default one, it had another":         {"", "2", ends(foreign, foreign, "old"), "TERMINATED_HTTPS - [2 by-hand]"},
		"without any, it had another":                     {"", "", ends(foreign, foreign), "TERMINATED_HTTPS - [by-hand]"},
		"without the default one, it passed TLS on":       {"", "2", passes, "TERMINATED_HTTPS 2 []"},
		"without the default one, it had none":            {"", "2", ends("", "2"), "TERMINATED_HTTPS 2 []"},
		"without any, it had no default one":              {"", "", ends("", foreign), "TERMINATED_HTTPS by-hand []"},
		"the one that stands in is renewed":               {"", "2", ends("of-b"), "TERMINATED_HTTPS 2 []"},
		"it had that of a Secret that is no longer named": {"", "2", ends("old"), "TERMINATED_HTTPS - [2]"},
		"it passed TLS on":                                {"1", "2", passes, "TERMINATED_HTTPS 1 [2]"},
		"without any, it passes TLS on":                   {"", "", passes, "HTTPS - []"},
	} {
		n := worker("n1", "10.0.0.11")
		f := cloud(n)
		f.Certificates = map[string]spec.Certificate{"a": {Ref: tt.a}, "b": {Ref: tt.b}}
		f.StoredCertificates = []tree.Certificate{stored, {Ref: "of-b", Secret: "b"}, {Ref: "2", Secret: "b"}}
		for secret, c := range f.Certificates {
			if c.Ref == "" {
				f.Certificates[secret] = spec.Certificate{Problem: "it is empty"}
			}
		}
		if tt.actual != nil {
			f.Balancer = &tree.Balancer{ID: "lb", Listeners: []tree.Listener{*tt.actual}}
		}
		in := input(annotated(map[string]string{"port.https.tls-secrets": "a,b", "port.https.x-forwarded-for": "true"}), n)
		w, desired, notices := resolve(t, in, f)
		if again, _, err := w.Resolve(f); err != nil || len(again.Balancer.Listeners) != len(desired.Balancer.Listeners) {
			t.Errorf("%s: resolved again it is another: %v", name, err)
		}
		got := "none"
		if l := desired.Balancer.Listener(tree.Key{Transport: tree.TCP, Port: 443}); l != nil {
			got = fmt.Sprint(l.Protocol, " ", at(l.Settings.DefaultTLSContainerRef), " ", l.Settings.SNIContainerRefs)
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
		changed := slices.ContainsFunc(notices, func(n spec.Notice) bool { return n.Reason == spec.CertificateNotUsed })
		if changed != (tt.a == "" || tt.b == "") {
			t.Errorf("%s: got the notices %v", name, notices)
		}
	}
}

func TestCertificates_Permissions(t *testing.T) {
	for name, tt := range map[string]struct {
		annotations map[string]string
		settings    string
		want        bool
	}{
		"none":                    {map[string]string{"tls-versions": "TLSv1.3"}, "", false},
		"for the Service":         {map[string]string{"tls-secrets": "a"}, "", true},
		"for a port":              {map[string]string{"port.https.tls-secrets": "a"}, "", true},
		"at the last reconcile":   {map[string]string{"load-balancer-settings": `{"port.https.tls-secrets":"a"}`}, "", true},
		"as the controller knows": {nil, `{"tls-secrets":"a"}`, true},
	} {
		in := input(annotated(tt.annotations))
		in.Settings = tt.settings
		if got := spec.HasCertificates(in); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
	if service := annotated(map[string]string{"port.https.tls-secrets": "a, b"}); !spec.NamesSecret(service, "b") || spec.NamesSecret(service, "c") {
		t.Error("the Secrets that a Service names are not known")
	}
}
