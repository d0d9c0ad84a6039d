package e2e

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	shared "underlay/test/internal/testcluster"
)

// TestLog_NoSecret has a controller read a TLS Secret, store it in Barbican and request tokens, at full verbosity.
func TestLog_NoSecret(t *testing.T) {
	skip.Large(t)
	const lists = "KUBE_FEATURE_WatchListClient=false"
	w := newCluster(t, sandbox.Options{})
	w.JoinAll(1, 1)
	key := w.TLSSecret("web")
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
	skip.Large(t)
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
