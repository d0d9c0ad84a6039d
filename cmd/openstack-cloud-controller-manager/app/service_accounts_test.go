package app

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// apiServer knows the process's own account and that of node-controller, and says who wrote what.
type apiServer struct {
	mu sync.Mutex
	// tokens: the own account may ask for some; may: who may patch a node.
	tokens, exists bool
	may            string
	done           []string
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	who := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	answer := func(code int, what any) {
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(what)
	}
	refuse := func(code int, reason metav1.StatusReason) {
		answer(code, metav1.Status{
			TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}, Status: metav1.StatusFailure, Code: int32(code), Reason: reason,
			Message: fmt.Sprintf(`User %q cannot patch resource "nodes" in API group "" at the cluster scope`, who),
		})
	}
	const accounts = "/api/v1/namespaces/kube-system/serviceaccounts"
	switch {
	case strings.HasPrefix(r.URL.Path, accounts) && (who != "own" || !s.tokens):
		refuse(http.StatusForbidden, metav1.StatusReasonForbidden)
	case r.URL.Path == accounts:
		s.exists = true
		answer(http.StatusCreated, map[string]any{"kind": "ServiceAccount", "apiVersion": "v1"})
	case r.URL.Path == accounts+"/node-controller/token" && !s.exists:
		refuse(http.StatusNotFound, metav1.StatusReasonNotFound)
	case r.URL.Path == accounts+"/node-controller/token":
		s.done = append(s.done, "token")
		answer(http.StatusCreated, authenticationv1.TokenRequest{
			TypeMeta: metav1.TypeMeta{Kind: "TokenRequest", APIVersion: "authentication.k8s.io/v1"},
			Status:   authenticationv1.TokenRequestStatus{Token: "node-controller", ExpirationTimestamp: metav1.NewTime(time.Now().Add(time.Hour))},
		})
	case who != s.may:
		refuse(http.StatusForbidden, metav1.StatusReasonForbidden)
	default:
		body, _ := io.ReadAll(r.Body)
		s.done = append(s.done, who+" "+string(body))
		answer(http.StatusOK, map[string]any{"kind": "Node", "apiVersion": "v1"})
	}
}

// Each controller writes as its account, and as the process's own where that one has the rights
// or the other cannot be had.
func TestServiceAccounts_AuthorizedOneUsed(t *testing.T) {
	for name, tc := range map[string]struct {
		server *apiServer
		want   []string
	}{
		"their own":                {&apiServer{tokens: true, exists: true, may: "node-controller"}, []string{"token", "node-controller {}", "node-controller {}"}},
		"their own, never used":    {&apiServer{tokens: true, may: "node-controller"}, []string{"token", "node-controller {}", "node-controller {}"}},
		"theirs lacks the right":   {&apiServer{tokens: true, exists: true, may: "own"}, []string{"token", "own {}", "own {}"}},
		"no right to make a token": {&apiServer{exists: true, may: "own"}, []string{"own {}", "own {}"}},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(tc.server)
			defer server.Close()
			accounts, err := newAccounts(&rest.Config{Host: server.URL, BearerToken: "own"})
			if err != nil {
				t.Fatal(err)
			}
			for range 2 {
				if _, err := accounts.ClientOrDie("node-controller").CoreV1().Nodes().Patch(t.Context(), "n", types.MergePatchType, []byte("{}"), metav1.PatchOptions{}); err != nil {
					t.Error(err)
				}
			}
			if !slices.Equal(tc.server.done, tc.want) {
				t.Errorf("got %q, want %q", tc.server.done, tc.want)
			}
		})
	}
}
