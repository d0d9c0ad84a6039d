package e2e

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"math/big"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	sandbox "underlay/sandbox/cluster"
	"underlay/test/kubetest"
	shared "underlay/test/world"
)

// TestLog_NoSecret has a controller read a TLS Secret, store it in Barbican and request tokens, at full verbosity.
func TestLog_NoSecret(t *testing.T) {
	const lists = "KUBE_FEATURE_WatchListClient=false"
	w := newCluster(t, sandbox.Options{})
	w.JoinAll(1, 1)
	key := w.tlsSecret("web")
	for name, spec := range map[string]sandbox.ControllerSpec{
		"streams": {Args: []string{"-v=99"}},
		"lists":   {Args: []string{"-v=10"}, Env: []string{lists}},
		"json":    {Args: []string{"-v=10", "--logging-format=json", "--kube-api-content-type=application/json"}, Env: []string{lists}},
		"vmodule": {Args: []string{"--vmodule=*=10"}, Env: []string{lists}},
		"other-gates": {Args: []string{
			"-v=10", "--feature-gates=ContextualLogging=false,LoggingAlphaOptions=true", "--log-text-split-stream", "--log-text-info-buffer-size=64Mi",
		}, Env: []string{lists}},
	} {
		spec.Name, spec.Args = name, append(spec.Args, "--leader-elect=false", "--use-service-account-credentials")
		c, err := w.StartController(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		w.Serve(name, map[string]string{"loadbalancer.openstack.org/tls-secrets": "web"}, shared.TCP(443))
		w.Address(name)
		c.Kill()
		log := c.LogTail(1_000_000)
		if !strings.Contains(log, "Response Body") {
			t.Errorf("%s: the log is not verbose", name)
		}
		log += undump(log)
		for what, secret := range map[string]string{
			"the key":           strings.Split(string(key), "\n")[2],
			"the key in base64": base64.StdEncoding.EncodeToString(key)[100:160],
			"a token":           "eyJhbGciOi", // {"alg":
		} {
			if strings.Contains(log, secret) {
				t.Errorf("%s: the log has %s", name, what)
			}
		}
	}
}

// TestEvents_AnnotationsStayText also covers the events and log lines that the framework makes of errors.
func TestEvents_AnnotationsStayText(t *testing.T) {
	w := newCluster(t, sandbox.Options{})
	c := w.Lead(quick...)
	w.JoinAll(1, 1)
	w.Settled(time.Minute) // so that the Services fail for their annotations
	value := "a\nforged \x1b[32m\u009b\u202e" + strings.Repeat("x ", 100_000)
	keys := []string{"class", "lb-provider", "floating-subnet"}
	for _, key := range keys {
		w.Serve(key, map[string]string{"loadbalancer.openstack.org/" + key: value}, shared.TCP(80))
	}
	var lines []string
	w.Until(time.Minute, "each Service has failed", func(ctx context.Context) bool {
		events, err := w.Client.CoreV1().Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{FieldSelector: "reason=SyncLoadBalancerFailed"})
		if err != nil {
			t.Fatal(err)
		}
		failed := map[string]bool{}
		for i := range events.Items {
			failed[events.Items[i].InvolvedObject.Name] = true
			lines = append(lines, events.Items[i].Message)
		}
		return len(failed) == len(keys)
	})
	for _, line := range append(lines, strings.Split(c.LogTail(100_000), "\n")...) {
		if len(line) > 2500 || strings.ContainsAny(line, "\n\x1b\u009b\u202e") || strings.HasPrefix(strings.TrimSpace(line), "forged") {
			t.Fatalf("got a line of %d bytes: %.300q", len(line), line)
		}
	}
}

// tlsSecret creates a Secret with a new certificate, and returns its key in PEM.
func (w *cluster) tlsSecret(name string) []byte {
	w.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		w.t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{name + ".example"}, NotAfter: time.Now().AddDate(0, 3, 0)}
	public, errPublic := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, errPrivate := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(errPublic, errPrivate); err != nil {
		w.t.Fatal(err)
	}
	secret := kubetest.Create(w.t, w.Client.CoreV1().Secrets(metav1.NamespaceDefault), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{
			corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
			corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		},
	})
	return secret.Data[corev1.TLSPrivateKeyKey]
}

var dumpLine = regexp.MustCompile(`[0-9a-f]{8}  ((?:[0-9a-f]{2} +)+)\|`)

// undump returns the bytes of the hex dumps in a log.
func undump(log string) string {
	var all bytes.Buffer
	for _, line := range dumpLine.FindAllStringSubmatch(log, -1) {
		decoded, _ := hex.DecodeString(strings.ReplaceAll(line[1], " ", "")) // the expression has checked it
		all.Write(decoded)
	}
	return all.String()
}
