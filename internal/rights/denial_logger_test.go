package rights

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/go-logr/logr/funcr"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/filters"
	"k8s.io/apiserver/pkg/endpoints/handlers/responsewriters"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
)

// forbid refuses every call as the API server does, with its own code.
func forbid(t *testing.T, account string) *httptest.Server {
	t.Helper()
	refuse := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := request.WithUser(r.Context(), &user.DefaultInfo{Name: account})
		asked, err := filters.GetAuthorizerAttributes(ctx)
		if err != nil {
			t.Error(err)
		}
		responsewriters.Forbidden(asked, w, r, "", scheme.Codecs)
	})
	server := httptest.NewServer(filters.WithRequestInfo(refuse, &request.RequestInfoFactory{
		APIPrefixes: sets.NewString("api", "apis"), GrouplessAPIPrefixes: sets.NewString("api"),
	}))
	t.Cleanup(server.Close)
	return server
}

// logged collects the lines that are logged with the context.
func logged(t *testing.T) (context.Context, func() []string) {
	t.Helper()
	var lock sync.Mutex
	var lines []string
	log := funcr.New(func(_, args string) {
		lock.Lock()
		defer lock.Unlock()
		lines = append(lines, args)
	}, funcr.Options{})
	return klog.NewContext(t.Context(), log), func() []string {
		lock.Lock()
		defer lock.Unlock()
		return slices.Clone(lines)
	}
}

func TestDenialLogger_OncePerRight(t *testing.T) {
	server := forbid(t, "system:serviceaccount:cloud:ccm")
	for name, tc := range map[string]struct {
		call func(context.Context, kubernetes.Interface) error
		// want are parts of the one line; there is none without them.
		want []string
	}{
		"a right of the cluster": {
			func(ctx context.Context, c kubernetes.Interface) error {
				_, err := c.DiscoveryV1().EndpointSlices("").List(ctx, metav1.ListOptions{})
				return err
			},
			[]string{EndpointSlices.Without, Command(ServiceAccount("cloud", "ccm"), EndpointSlices)},
		},
		"a subresource": {
			func(ctx context.Context, c kubernetes.Interface) error {
				_, err := c.CoreV1().Services("shop").Patch(ctx, "web", types.MergePatchType, []byte("{}"), metav1.PatchOptions{}, "status")
				return err
			},
			[]string{ServiceStatus.Without, Command(ServiceAccount("cloud", "ccm"), ServiceStatus)},
		},
		"two rights for one end": {
			func(ctx context.Context, c kubernetes.Interface) error {
				_, err := c.CoreV1().ConfigMaps("kube-system").Get(ctx, "underlay-routes", metav1.GetOptions{})
				return err
			},
			[]string{RouteLedger.Without, Command(ServiceAccount("cloud", "ccm"), RouteLedger, NewRouteLedger)},
		},
		"an object that nobody needs": {
			func(ctx context.Context, c kubernetes.Interface) error {
				_, err := c.CoreV1().ConfigMaps("kube-system").Get(ctx, "coredns", metav1.GetOptions{})
				return err
			}, nil,
		},
		"a verb that nobody needs": {
			func(ctx context.Context, c kubernetes.Interface) error {
				_, err := c.CoreV1().Nodes().Create(ctx, &v1.Node{}, metav1.CreateOptions{})
				return err
			}, nil,
		},
	} {
		for _, encoding := range []string{runtime.ContentTypeJSON, runtime.ContentTypeProtobuf} {
			t.Run(name+" in "+encoding, func(t *testing.T) {
				config := &rest.Config{Host: server.URL, ContentConfig: rest.ContentConfig{ContentType: encoding}}
				config.Wrap(new(DenialLogger).Wrap)
				client, err := kubernetes.NewForConfig(config)
				if err != nil {
					t.Fatal(err)
				}
				ctx, lines := logged(t)
				for range 2 {
					if err := tc.call(ctx, client); !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), `User "system:serviceaccount:cloud:ccm" cannot `) {
						t.Errorf("the caller got %v, want what the API server says", err)
					}
				}
				got := lines()
				if len(got) != min(len(tc.want), 1) {
					t.Fatalf("got %d lines: %q", len(got), got)
				}
				for _, want := range tc.want {
					if !strings.Contains(got[0], want) {
						t.Errorf("no %q in\n%s", want, got[0])
					}
				}
			})
		}
	}
}

// TestDenialLogger_PerAccount: with --use-service-account-credentials the controllers have some of their own.
func TestDenialLogger_PerAccount(t *testing.T) {
	logger := new(DenialLogger)
	ctx, lines := logged(t)
	for _, account := range []string{"node-controller", "service-controller", "node-controller"} {
		config := &rest.Config{Host: forbid(t, "system:serviceaccount:kube-system:"+account).URL}
		config.Wrap(logger.Wrap)
		client, err := kubernetes.NewForConfig(config)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{}); !apierrors.IsForbidden(err) {
			t.Errorf("got %v", err)
		}
	}
	got := lines()
	if len(got) != 2 || !strings.Contains(got[0], "--serviceaccount=kube-system:node-controller") || !strings.Contains(got[1], "--serviceaccount=kube-system:service-controller") {
		t.Errorf("want a line for each of both accounts, got %q", got)
	}
}

// A proxy on the way refuses, too: its page arrives as it is, whatever its size.
func TestDenialLogger_OtherResponses(t *testing.T) {
	page := strings.Repeat("<p>Ask your administrator.</p>", 10_000)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cut" {
			w.Header().Set("Content-Length", "1000")
		}
		w.WriteHeader(http.StatusForbidden)
		if r.URL.Path != "/cut" {
			_, _ = io.WriteString(w, page)
		}
	}))
	defer server.Close()
	ctx, lines := logged(t)
	get := func(path string) (string, error) {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := (&http.Client{Transport: new(DenialLogger).Wrap(http.DefaultTransport)}).Do(r)
		if err != nil {
			return "", err
		}
		defer func() { _ = answer.Body.Close() }()
		text, err := io.ReadAll(answer.Body)
		return string(text), err
	}
	if got, err := get("/"); err != nil || got != page {
		t.Errorf("got %d bytes and %v, want %d", len(got), err, len(page))
	}
	if _, err := get("/cut"); err == nil {
		t.Error("an answer that breaks off is taken for a whole one")
	}
	if got := lines(); len(got) > 0 {
		t.Errorf("got %q of an answer that is not the API server's", got)
	}
}
