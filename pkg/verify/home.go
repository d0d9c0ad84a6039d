package verify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"

	"underlay/internal/lists"
)

const (
	// manager is the value of managedBy on all that a run creates, and begins the run's ID.
	manager       = "underlay-verify"
	managedBy     = "app.kubernetes.io/managed-by"
	instanceLabel = "app.kubernetes.io/instance"
	// heartbeat is an annotation that a run changes while it lives. One that stays the same for silence was killed.
	// No clocks are compared.
	heartbeat       = "underlay-verify/heartbeat"
	heartbeatPeriod = 3 * time.Second
	silence         = 15 * time.Second
)

// ReservedLabels are those by which a run finds its objects. Options.Labels does not change them.
func ReservedLabels() []string { return []string{managedBy, instanceLabel, roleLabel} }

// home is where a run has its objects. Its anchor is created first and carries the heartbeat: the run's own namespace,
// or in a shared namespace the probes' ServiceAccount. The anchor's name is the run's ID.
type home struct {
	id, namespace string
}

// shared reports whether the namespace existed before the run, and has other people's objects.
func (h home) shared() bool { return h.namespace != h.id }

// name returns the name of one of the run's objects.
func (h home) name(base string) string {
	if h.shared() {
		return h.id + "-" + base
	}
	return base
}

// account is the ServiceAccount of the probes. It has no rights, and they get no token.
func (h home) account() string {
	if h.shared() {
		return h.id
	}
	return "probe"
}

func (h home) service() string { return h.name(serviceName) }
func (h home) claim() string   { return h.name(claimName) }

func (h home) firstSnapshot() string  { return h.name("first") }
func (h home) secondSnapshot() string { return h.name("second") }
func (h home) restoredClaim() string  { return h.name("restored") }

// podsOf returns the labels that select the run's pods of a role, and no others.
func (h home) podsOf(as role) labels.Set {
	return labels.Set{instanceLabel: h.id, roleLabel: string(as)}
}

// anchor names the anchor in a sentence.
func (h home) anchor() string {
	if h.shared() {
		return "ServiceAccount " + h.namespace + "/" + h.id
	}
	return "namespace " + h.id
}

// meta returns the metadata of an object of the run. In a shared namespace the anchor owns it, so that Kubernetes
// removes what the cleanup does not find.
func (r *run) meta(name string) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{
		Name:        name,
		Labels:      labels.Merge(r.Labels, labels.Set{managedBy: manager, instanceLabel: r.home.id}),
		Annotations: maps.Clone(r.Annotations),
	}
	if r.home.shared() && r.anchorUID != "" {
		meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ServiceAccount", Name: r.home.id, UID: r.anchorUID}}
	}
	return meta
}

// classMeta returns the metadata of the run's copy of a class, which nothing in a namespace can own.
func (r *run) classMeta() metav1.ObjectMeta {
	meta := r.meta(r.home.id)
	meta.OwnerReferences = nil
	if !r.home.shared() {
		meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: r.home.id, UID: r.anchorUID}}
	}
	return meta
}

// settle creates the anchor.
func (r *run) settle(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// An interrupted request could create the anchor after the cleanup.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	id := manager + "-" + rand.String(5)
	r.home = home{id: id, namespace: cmp.Or(r.Namespace, id)}
	meta := r.meta(id)
	if r.home.shared() {
		created, err := create(ctx, r.Kubernetes.CoreV1().ServiceAccounts(r.Namespace).Create, &v1.ServiceAccount{ObjectMeta: meta})
		if err != nil {
			return fmt.Errorf("create a ServiceAccount in namespace %s: %w%s", r.Namespace, err, adviceForAnchor(err))
		}
		r.anchorUID = created.UID
		return nil
	}
	meta.Labels = labels.Merge(labels.Set{"pod-security.kubernetes.io/enforce": "restricted"}, meta.Labels)
	created, err := create(ctx, r.Kubernetes.CoreV1().Namespaces().Create, &v1.Namespace{ObjectMeta: meta})
	if err != nil {
		return fmt.Errorf("create a namespace for the probes: %w%s", err, adviceForAnchor(err))
	}
	r.anchorUID = created.UID
	return nil
}

func (r *run) keepAlive(ctx context.Context) {
	core := r.Kubernetes.CoreV1()
	for beat := 1; ; beat++ {
		if sleep(ctx, heartbeatPeriod); ctx.Err() != nil {
			return
		}
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, heartbeat, strconv.Itoa(beat))
		// The next beat makes up for a failed one.
		if r.home.shared() {
			_, _ = core.ServiceAccounts(r.home.namespace).Patch(ctx, r.home.id, types.MergePatchType, patch, metav1.PatchOptions{})
		} else {
			_, _ = core.Namespaces().Patch(ctx, r.home.id, types.MergePatchType, patch, metav1.PatchOptions{})
		}
	}
}

// findAbandoned returns the homes of runs that were killed. It takes time only if there are those of other runs.
func (r *run) findAbandoned(ctx context.Context) []home {
	before := r.otherRuns(ctx)
	if len(before) == 0 {
		return nil
	}
	sleep(ctx, silence)
	if ctx.Err() != nil {
		return nil
	}
	var abandoned []home
	for id, beat := range r.otherRuns(ctx) {
		if earlier, known := before[id]; known && earlier == beat {
			abandoned = append(abandoned, home{id: id, namespace: cmp.Or(r.Namespace, id)})
		}
	}
	slices.SortFunc(abandoned, func(a, b home) int { return strings.Compare(a.id, b.id) })
	return abandoned
}

// otherRuns returns the heartbeats by the runs' IDs.
func (r *run) otherRuns(ctx context.Context) map[string]string {
	anchors, err := r.listAnchors(ctx)
	if err != nil && ctx.Err() == nil {
		r.note("Could not look for what earlier runs have left: %v.", err)
	}
	beats := map[string]string{}
	for _, a := range anchors {
		if a.Name != r.home.id && strings.HasPrefix(a.Name, manager+"-") && a.DeletionTimestamp == nil {
			beats[a.Name] = a.Annotations[heartbeat]
		}
	}
	return beats
}

// listAnchors lists those of the same kind as this run's: in its shared namespace, or the namespaces.
func (r *run) listAnchors(ctx context.Context) ([]metav1.ObjectMeta, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ours := metav1.ListOptions{LabelSelector: managedBy + "=" + manager}
	if r.home.shared() {
		list, err := r.Kubernetes.CoreV1().ServiceAccounts(r.home.namespace).List(ctx, ours)
		if err != nil {
			return nil, err
		}
		return lists.Map(list.Items, func(a v1.ServiceAccount) metav1.ObjectMeta { return a.ObjectMeta }), nil
	}
	list, err := r.Kubernetes.CoreV1().Namespaces().List(ctx, ours)
	if err != nil {
		return nil, err
	}
	return lists.Map(list.Items, func(n v1.Namespace) metav1.ObjectMeta { return n.ObjectMeta }), nil
}
