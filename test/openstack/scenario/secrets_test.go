package scenario_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/testcluster"
)

// issue writes a new certificate into a Secret, as cert-manager does.
func (s *balancerSuite) issue(t *testing.T, name string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name + ".example"},
		NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().AddDate(0, 3, 0),
	}
	public, errPublic := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, errPrivate := x509.MarshalPKCS8PrivateKey(key)
	if errPublic != nil || errPrivate != nil {
		t.Fatal(errPublic, errPrivate)
	}
	s.writeSecret(t, name, public, private)
}

func (s *balancerSuite) writeSecret(t *testing.T, name string, public, private []byte) {
	t.Helper()
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{
			corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
			corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		},
	}
	all := s.Client.CoreV1().Secrets(metav1.NamespaceDefault)
	_, err := all.Update(t.Context(), secret, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = all.Create(t.Context(), secret, metav1.CreateOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// certificates are the references of those that Barbican keeps for a Service.
func (s *balancerSuite) certificates(ctx context.Context, t *testing.T, service string) []string {
	t.Helper()
	var list struct {
		Secrets []struct {
			Ref string `json:"secret_ref"`
		}
	}
	query := url.Values{"name": {"Certificate for Kubernetes external service default/" + service}}
	if err := s.on.client.Do(ctx, http.MethodGet, "key-manager", "/v1/secrets?"+query.Encode(), nil, &list); err != nil {
		t.Fatal(err)
	}
	refs := []string{}
	for _, secret := range list.Secrets {
		refs = append(refs, secret.Ref)
	}
	slices.Sort(refs)
	return refs
}

// shown are the references of the one listener that ends TLS, the default one first.
func (on *tenant) shown(ctx context.Context, t *testing.T) []string {
	t.Helper()
	var list struct {
		Listeners []struct {
			Protocol string
			TLS      string   `json:"default_tls_container_ref"`
			SNI      []string `json:"sni_container_refs"`
		}
	}
	query := url.Values{"loadbalancer_id": {on.only(t).ID}}
	if err := on.client.Do(ctx, http.MethodGet, balancing, "/v2/lbaas/listeners?"+query.Encode(), nil, &list); err != nil {
		t.Fatal(err)
	}
	for _, l := range list.Listeners {
		if l.Protocol == "TERMINATED_HTTPS" {
			return append([]string{l.TLS}, l.SNI...)
		}
	}
	return nil
}

// warning waits for a warning on a Service whose message has these words.
func (s *balancerSuite) warning(service, reason, words string) (message string) {
	s.Until(octaviaTime, "a warning of "+words, func(ctx context.Context) bool {
		events, err := s.Client.CoreV1().Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{
			FieldSelector: "involvedObject.kind=Service,involvedObject.name=" + service + ",reason=" + reason,
		})
		if err != nil {
			return false
		}
		for i := range events.Items {
			if strings.Contains(events.Items[i].Message, words) {
				message = events.Items[i].Message
			}
		}
		return message != ""
	})
	return message
}

// followSecrets: a Service names Secrets. It is served without the right to read them, gets their
// certificates once the commands in the event were run, follows a renewal, and leaves nothing.
func followSecrets(t *testing.T, s *balancerSuite) {
	s.ExpectRefusals()
	s.issue(t, "web-tls")
	s.issue(t, "api-tls")
	s.Serve("web", map[string]string{testcluster.Annotation + "port.443.tls-secrets": "web-tls,api-tls"}, testcluster.TCP(80), testcluster.TCP(443))
	s.Address("web")
	s.becomes(t, "TCP 80, members 2, "+anywhere)
	for _, secret := range []string{"web-tls", "api-tls"} {
		_, commands, found := strings.Cut(s.warning("web", "CertificateNotUsed", "--resource-name="+secret), "Allow it with: ")
		if !found {
			t.Fatal("the event has no commands")
		}
		for command := range strings.SplitSeq(commands, "; ") {
			s.kubectl(t, command)
		}
	}
	s.becomes(t, "TCP 80, members 2, "+anywhere, "TERMINATED_HTTPS 443, members 2, "+anywhere+", with a certificate")
	var first []string
	s.Until(octaviaTime, "both certificates are there", func(ctx context.Context) bool {
		first = s.on.shown(ctx, t)
		return len(first) == 2 && len(s.certificates(ctx, t, "web")) == 2
	})
	if f, code := s.plan(t); code != 0 {
		t.Errorf("then nothing is to do: got exit code %d and %+v", code, f)
	}

	s.issue(t, "web-tls")
	s.Until(octaviaTime, "the listener has the new certificate, and the old one is gone", func(ctx context.Context) bool {
		now := s.on.shown(ctx, t)
		return len(now) == 2 && now[0] != first[0] && now[1] == first[1] && slices.Equal(s.certificates(ctx, t, "web"), slices.Sorted(slices.Values(now)))
	})

	before := s.on.shown(t.Context(), t)
	s.writeSecret(t, "web-tls", []byte("nonsense"), []byte("nonsense"))
	s.warning("web", "CertificateNotUsed", "the load balancer keeps the previous certificate")
	if now := s.on.shown(t.Context(), t); !slices.Equal(now, before) {
		t.Errorf("a Secret that is no certificate: the listener has %v, want %v as before", now, before)
	}
	s.Forget("web")
	if left := s.certificates(t.Context(), t, "web"); len(left) > 0 {
		t.Errorf("left certificates: %v", left)
	}
}

// kubectl runs a command as a message has it.
func (s *balancerSuite) kubectl(t *testing.T, command string) {
	t.Helper()
	words := strings.Fields(command)
	if len(words) < 2 || words[0] != "kubectl" {
		t.Fatalf("no command of kubectl: %q", command)
	}
	opts, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(t.Context(), opts.Binaries[kube.Kubectl], append(words[1:], "--kubeconfig", s.Kubeconfig(), "--cache-dir", s.ControlPlane().KubectlCache())...)
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}
