package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/cli/explain"
)

// target is the object that the user has asked about. kind is "" if the user gave none.
type target struct {
	kind, namespace, name string
	// port is the port that the user gave with an address, or 0.
	port int
	// orNamespace is set for an argument such as "pod/web". It has the first word, which could also be the name of a
	// namespace.
	orNamespace string
	// orKind is true for an argument such as "deploy/web", whose namespace could also be meant as an unsupported kind.
	orKind bool
}

// These are the kinds of objects, as they are written on the command line.
const (
	KindService = "service"
	KindNode    = "node"
	KindClaim   = "pvc"
	KindVolume  = "pv"
	KindPod     = "pod"
	kindAddress = "address"
)

var kindNames = map[string]string{
	"service": KindService, "services": KindService, "svc": KindService,
	"node": KindNode, "nodes": KindNode, "no": KindNode,
	"pvc": KindClaim, "pvcs": KindClaim, "persistentvolumeclaim": KindClaim, "persistentvolumeclaims": KindClaim, "claim": KindClaim,
	"pv": KindVolume, "pvs": KindVolume, "persistentvolume": KindVolume, "persistentvolumes": KindVolume,
	"pod": KindPod, "pods": KindPod, "po": KindPod,
}

// otherKinds are kubectl's names for common kinds that the command does not take.
var otherKinds = strings.Fields(`deploy deployment deployments sts statefulset statefulsets ds daemonset daemonsets
	rs replicaset replicasets job jobs cj cronjob cronjobs ing ingress ingresses gateway gateways ep endpoints
	endpointslice endpointslices ns namespace namespaces cm configmap configmaps secret secrets
	sc storageclass storageclasses vs volumesnapshot volumesnapshots volumeattachment volumeattachments`)

// isOtherKind reports whether a word names an unsupported kind. A word with a dot, such as deployment.apps, is a kind
// with its API group, because the name of a namespace cannot contain a dot.
func isOtherKind(word string) bool {
	return slices.Contains(otherKinds, strings.ToLower(word)) || strings.Contains(word, ".")
}

// meansOtherKind reports whether the error of follow shows that a word such as "deploy" was not meant as a namespace.
func (t target) meansOtherKind(err error) bool {
	return t.orKind && (errors.Is(err, explain.ErrNoObject) || apierrors.IsForbidden(err))
}

func unsupportedKind(word string) error {
	return fmt.Errorf("unsupported kind %s: use service, node, pod, pvc or pv", word)
}

// KindOf returns the kind that a word stands for, or "".
func KindOf(word string) string { return kindNames[strings.ToLower(word)] }

// CheckTarget returns an error unless the arguments can name an object.
func CheckTarget(args []string) error {
	_, err := parseTarget(args)
	return err
}

// parseTarget reads what people type: "service web", "svc/web", "service shop/web", "shop/web", "web",
// "203.0.113.3", "203.0.113.3:443", "https://shop.example.org/".
func parseTarget(args []string) (target, error) {
	if len(args) == 0 {
		return target{}, nil
	}
	if t, is := parseAddress(args[0]); is && len(args) == 1 {
		return t, nil
	}
	parts := strings.Split(strings.Join(args, "/"), "/")
	t := target{}
	if kind := KindOf(parts[0]); kind != "" && len(parts) > 1 {
		if kind == KindPod && len(args) == 1 && len(parts) == 2 {
			t.orNamespace = parts[0]
		}
		t.kind, parts = kind, parts[1:]
	} else if len(args) > 1 {
		return t, unsupportedKind(args[0])
	}
	t.name = parts[len(parts)-1]
	if len(parts) == 2 {
		t.namespace, t.orKind = parts[0], t.kind == "" && isOtherKind(parts[0])
	}
	mostParts := 2
	if t.kind == KindNode || t.kind == KindVolume { // these have no namespace
		mostParts = 1
	}
	if len(parts) > mostParts || t.name == "" {
		return t, fmt.Errorf("%q is not a valid name: use a form such as %s", strings.Join(args, " "), "service shop/web, node worker-3 or pvc/data-0 -n shop")
	}
	return t, nil
}

// parseAddress reads an IP address, a host with a port, or a URL.
func parseAddress(arg string) (target, bool) {
	if _, err := netip.ParseAddr(arg); err == nil {
		return target{kind: kindAddress, name: arg}, true
	}
	host, port, err := net.SplitHostPort(arg)
	if link, bad := url.Parse(arg); bad == nil && link.Host != "" {
		host, port, err = link.Hostname(), cmp.Or(link.Port(), "0"), nil
	}
	number, bad := strconv.ParseUint(port, 10, 16)
	return target{kind: kindAddress, name: host, port: int(number)}, err == nil && bad == nil && host != ""
}

// follow checks the object. If the user gave no kind, it uses the first kind that has an object of this name. Only an
// address can match several objects, and then the one in the worst state comes first.
func (t target) follow(ctx context.Context, r *explain.Reader) ([]*explain.Chain, error) {
	one := func(chain *explain.Chain, err error) ([]*explain.Chain, error) { return []*explain.Chain{chain}, err }
	switch t.kind {
	case KindService:
		return one(r.Service(ctx, t.namespace, t.name))
	case KindNode:
		return one(r.Node(ctx, t.name))
	case KindClaim:
		return one(r.Claim(ctx, t.namespace, t.name))
	case KindVolume:
		return one(r.Volume(ctx, t.name))
	case KindPod:
		return t.followPod(ctx, r)
	case kindAddress:
		return t.followAddress(ctx, r)
	}
	kinds := []string{KindService, KindNode, KindClaim, KindVolume, KindPod}
	if strings.Contains(t.name, ".") { // it may be a DNS name
		kinds = []string{KindNode, kindAddress, KindClaim, KindVolume, KindPod}
	}
	for _, t.kind = range kinds {
		if chains, err := t.follow(ctx, r); !errors.Is(err, explain.ErrNoObject) {
			return chains, err
		}
	}
	return nil, fmt.Errorf("find a Service, node, PVC or pod named %s (namespace %s): %w", t.name, t.namespace, explain.ErrNoObject)
}

func (t target) followPod(ctx context.Context, r *explain.Reader) ([]*explain.Chain, error) {
	chain, err := r.Pod(ctx, t.namespace, t.name)
	if err != nil && t.orNamespace != "" {
		if chains, other := (target{namespace: t.orNamespace, name: t.name}).follow(ctx, r); other == nil && chains[0].Name == t.orNamespace+"/"+t.name {
			return chains, nil
		}
	}
	return []*explain.Chain{chain}, err
}

func (t target) followAddress(ctx context.Context, r *explain.Reader) (all []*explain.Chain, err error) {
	objects, err := r.Locate(ctx, t.name, t.port)
	for _, object := range objects {
		one := target{kind: KindNode, name: object.Name}
		if object.Kind == explain.KindService {
			one.kind = KindService
			one.namespace, one.name, _ = strings.Cut(object.Name, "/")
		}
		chains, err := one.follow(ctx, r)
		if err != nil {
			return nil, err
		}
		all = append(all, chains...)
	}
	rank := func(c *explain.Chain) int {
		if at := c.BrokenHop(); at != nil {
			return slices.Index([]explain.State{explain.Degraded, explain.Broken}, at.State)
		}
		return -1
	}
	slices.SortStableFunc(all, func(a, b *explain.Chain) int { return rank(b) - rank(a) })
	return all, err
}
