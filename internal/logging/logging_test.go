package logging_test

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/component-base/logs"
	logsapi "k8s.io/component-base/logs/api/v1"
	_ "k8s.io/component-base/logs/json/register"
	"k8s.io/klog/v2"

	"underlay/internal/logging"
	"underlay/internal/text"
)

// capture sets up the log of this process until the test ends, and returns what it gets.
func capture(t *testing.T, change func(*logsapi.LoggingConfiguration)) *bytes.Buffer {
	t.Helper()
	c, out := logsapi.NewLoggingConfiguration(), &bytes.Buffer{}
	change(c)
	if err := logsapi.ValidateAndApplyWithOptions(c, &logsapi.LoggingOptions{ErrorStream: out, InfoStream: out}, nil); err != nil {
		t.Fatal(err)
	}
	logging.Install(klog.Background())
	t.Cleanup(func() {
		if err := logsapi.ResetForTest(nil); err != nil {
			t.Error(err)
		}
	})
	return out
}

func TestInstall_NoSecretOfClientGo(t *testing.T) {
	const secret = "hunter2"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Set-Cookie", "session="+secret)
		_, _ = w.Write([]byte(`{"status":{"token":"` + secret + `"},"stringData":{"tls.key":"` + secret + `"}}`))
	}))
	defer server.Close()
	for name, c := range map[string]struct {
		change func(*logsapi.LoggingConfiguration)
		later  func()
	}{
		"text": {func(c *logsapi.LoggingConfiguration) { c.Verbosity = 99 }, func() {}},
		"JSON": {func(c *logsapi.LoggingConfiguration) { c.Verbosity, c.Format = 10, "json" }, func() {}},
		"vmodule": {func(c *logsapi.LoggingConfiguration) {
			c.VModule = logsapi.VModuleConfiguration{{FilePattern: "request", Verbosity: 10}, {FilePattern: "type", Verbosity: 10}}
		}, func() {}},
		"raised at run time":    {func(*logsapi.LoggingConfiguration) {}, func() { _, _ = logs.GlogSetter("10") }},
		"no contextual logging": {func(c *logsapi.LoggingConfiguration) { c.Verbosity = 8 }, func() { klog.EnableContextualLogging(false) }},
	} {
		t.Run(name, func(t *testing.T) {
			out := capture(t, c.change)
			c.later()
			client := kubernetes.NewForConfigOrDie(&rest.Config{
				Host: strings.Replace(server.URL, "://", "://me:"+secret+"@", 1), ContentConfig: rest.ContentConfig{ContentType: "application/json"},
			})
			got, errGet := client.CoreV1().Secrets("shop").Get(t.Context(), "web", metav1.GetOptions{})
			_, errToken := client.CoreV1().ServiceAccounts("shop").CreateToken(t.Context(), "web", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
			review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: secret}}
			_, errReview := client.AuthenticationV1().TokenReviews().Create(t.Context(), review, metav1.CreateOptions{})
			if err := errors.Join(errGet, errToken, errReview); err != nil {
				t.Fatal(err)
			}
			klog.Background().Error(nil, "Unknown watch event", "event", watch.Event{Object: got}, "object", got)
			if logged := out.String(); strings.Contains(logged, secret) || !strings.Contains(logged, "Response Body") {
				t.Errorf("want the lines of the responses without %q, got:\n%s", secret, logged)
			}
		})
	}
}

func TestInstall_OneBoundedLine(t *testing.T) {
	value := "a\nb\x1b[32m\u009b\u202e\xff http://me:hunter2@proxy " + strings.Repeat("x ", 100_000)
	for _, format := range []string{"text", "json"} {
		for name, write := range map[string]func(){
			"Infof":      func() { klog.Infof("%s", value) },
			"Errorf":     func() { klog.Errorf("%s", value) },
			"InfoS":      func() { klog.InfoS("m", "k", value) },
			"message":    func() { klog.Background().Info(value) },
			"error":      func() { klog.Background().Error(errors.New(value), "m") },
			"error pair": func() { klog.Background().Info("m", "err", errors.New(value)) },
			"list":       func() { klog.Background().Info("m", "k", []string{value}) },
			"marshaler":  func() { klog.Background().Info("m", "k", klog.Format(value)) },
			"values":     func() { klog.Background().WithName("n").WithValues("k", value).Info("m") },
			"slog":       func() { slog.Info("m", "k", value) },
			"log":        func() { log.Print(value) },
		} {
			t.Run(format+"/"+name, func(t *testing.T) {
				out := capture(t, func(c *logsapi.LoggingConfiguration) { c.Format = format })
				write()
				line := strings.TrimSuffix(out.String(), "\n")
				if len(line) > text.MaxLine+300 || strings.ContainsAny(line, "\n\x1b\u009b\u202e") || strings.Contains(line, "hunter2") {
					t.Errorf("got %d bytes: %.300q", len(line), line)
				}
				if name != "log" && !strings.Contains(line, "logging_test.go:") {
					t.Errorf("the line does not name its caller: %.300q", line)
				}
			})
		}
	}
}

func TestInstall_KeepsStructure(t *testing.T) {
	out := capture(t, func(c *logsapi.LoggingConfiguration) { c.Format = "json" })
	var missing *v1.Pod
	klog.InfoS("m", "object", klog.KRef("shop", "web"), "nodes", []string{"a"}, "count", 3, "pod", missing, "f", capture, "stack", "a\nb", "event", "NodeWithoutAddress")
	for _, want := range []string{`"object":{"name":"web","namespace":"shop"},"nodes":["a"],"count":3`, `"stack":"a\nb"`, `"event":"NodeWithoutAddress"`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %s, want %s in it", out, want)
		}
	}
}

func TestInstall_NoWarningForAPodsAccount(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	out := capture(t, func(*logsapi.LoggingConfiguration) {})
	_, _ = clientcmd.BuildConfigFromFlags("", "")
	if got := out.String(); strings.Contains(got, "might not work") || !strings.Contains(got, "error creating inClusterConfig") {
		t.Errorf("got %q, want only the warning that there is no account", got)
	}
}

func TestApply(t *testing.T) {
	if err := logging.Apply(&logsapi.LoggingConfiguration{Format: "xml"}, nil); err == nil {
		t.Error("got no error for an unknown format")
	}
	t.Cleanup(func() { _ = logsapi.ResetForTest(nil) })
	if err := logging.Apply(logsapi.NewLoggingConfiguration(), nil); err != nil {
		t.Fatal(err)
	}
	first := klog.Background()
	if logging.Install(first); klog.Background() != first {
		t.Error("the filter is installed twice")
	}
}

func TestInstall_UnchangedRoutesFromLevel4(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		for level, want := range map[logsapi.VerbosityLevel]int{2: 2, 3: 2, 4: 5} {
			t.Run(fmt.Sprint(format, level), func(t *testing.T) {
				out := capture(t, func(c *logsapi.LoggingConfiguration) { c.Format, c.Verbosity = format, level })
				for _, action := range []string{"keep", "add"} {
					klog.Infof("action for Node %q with CIDR %q: %q", "a", "10.244.0.0/24", action)
				}
				for _, status := range []bool{false, true} {
					klog.V(2).Infof("set node a with NodeNetworkUnavailable=%t was canceled because it is already set", status)
				}
				klog.Errorf(`action for Node "a" with CIDR "10.244.0.0/24": "keep"`)
				if got := strings.Count(out.String(), "logging_test.go:"); got != want {
					t.Errorf("got %d lines that name their caller, want %d:\n%s", got, want, out)
				}
			})
		}
	}
}
