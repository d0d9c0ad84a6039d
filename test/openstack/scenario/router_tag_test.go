package scenario_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/test/internal/proxy"
)

// maxTagCalls allows a scenario to replace the router's tag twice.
const maxTagCalls = 4

func isTagCall(call proxy.Call) bool {
	return strings.Contains(call.Pattern, "/tags/")
}

// allRouterTags returns the tags that clusters have added to the router.
func (on *tenant) allRouterTags(ctx context.Context) ([]owner.RouterTag, error) {
	var answer struct{ Router struct{ Tags []string } }
	err := on.client.Do(ctx, http.MethodGet, "network", "/v2.0/routers/"+on.router, nil, &answer)
	return owner.RouterTags(answer.Router.Tags), err
}

// routerTags returns the tags that one cluster has added to the router.
func (on *tenant) routerTags(ctx context.Context, cluster string) ([]owner.RouterTag, error) {
	all, err := on.allRouterTags(ctx)
	return lists.Filter(all, func(tag owner.RouterTag) bool { return tag.Cluster == cluster }), err
}

// removeRouterTags removes the tags of earlier clusters. A controller manager removes such a tag only if the server in
// the tag is already a node when it tags the router. Otherwise it removes the tag after its next restart.
func (on *tenant) removeRouterTags(t *testing.T) {
	t.Helper()
	tags, err := on.allRouterTags(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, tag := range tags {
		on.must(t, http.MethodDelete, "network", "/v2.0/routers/"+on.router+"/tags/"+tag.String(), nil, nil)
	}
}

// tagged waits until the router has one tag of the cluster, which names the server of a current node.
func tagged(t *testing.T, s *suite) {
	namespace, err := s.Client.CoreV1().Namespaces().Get(t.Context(), metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	s.Until(time.Minute, "the router has the cluster's tag", func(ctx context.Context) bool {
		tags, unread := s.on.routerTags(ctx, string(namespace.UID))
		nodes, err := s.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if unread != nil || err != nil || len(tags) != 1 {
			return false
		}
		return slices.ContainsFunc(lists.Pointers(nodes.Items), func(node *corev1.Node) bool {
			return strings.HasSuffix(node.Spec.ProviderID, "/"+tags[0].Server)
		})
	})
}
