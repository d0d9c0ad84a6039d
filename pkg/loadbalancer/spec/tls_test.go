package spec_test

import (
	"fmt"
	"testing"
)

func TestDefaultCertificate_FirstSNIReference(t *testing.T) {
	n := worker("n1", "10.0.0.11")
	in := input(annotated(map[string]string{"port.https.protocol": "terminated-https", "port.https.sni-container-refs": other + "," + cert}), n)
	_, desired, _ := resolve(t, in, cloud(n))
	s := desired.Balancer.Listeners[1].Settings
	if got, want := fmt.Sprint(at(s.DefaultTLSContainerRef), s.SNIContainerRefs), fmt.Sprint(other, []string{cert}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCiphers_NoneSelected(t *testing.T) {
	for ciphers, refused := range map[string]bool{
		"TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256": true,
		"!aNULL:-RC4:+AES:@STRENGTH":                          true,
		":":                                                   true,
		"TLS_AES_256_GCM_SHA384:ECDHE-RSA-AES256-GCM-SHA384": false,
		"HIGH:!aNULL":          false,
		"!aNULL!RC4":           true,
		"A-CIPHER-OF-TOMORROW": false,
	} {
		n := worker("n1", "10.0.0.11")
		in := input(annotated(map[string]string{"default-tls-container-ref": cert, "tls-ciphers": ciphers}), n)
		if got := complaints(in, cloud(n)); (len(got) > 0) != refused {
			t.Errorf("%s: got %q, want refused: %v", ciphers, got, refused)
		}
		in.Config.LBProvider = "f5"
		if got := complaints(in, cloud(n)); len(got) > 0 {
			t.Errorf("%s, without HAProxy: got %q", ciphers, got)
		}
	}
}
