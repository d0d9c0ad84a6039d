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
	// managerName is the value of managedByLabel on every object that a run creates, and the prefix of the run's ID.
	managerName    = "underlay-verify"
	managedByLabel = "app.kubernetes.io/managed-by"
	instanceLabel  = "app.kubernetes.io/instance"
	// podSecurityLabel sets the Pod Security level that a namespace enforces.
	podSecurityLabel = "pod-security.kubernetes.io/enforce"
	// heartbeatAnnotation is an annotation on a run's namespace or ServiceAccount. The run changes its value every
	// heartbeatPeriod. If the value stays the same for heartbeatTimeout, other runs conclude that the run was killed.
	// Watching for a change works even if the clocks of the runs differ.
	heartbeatAnnotation = "underlay-verify/heartbeat"
	heartbeatPeriod     = 3 * time.Second
	heartbeatTimeout    = 15 * time.Second
)

// ReservedLabels returns the keys of the labels by which a run finds its objects. Options.Labels cannot override them.
func ReservedLabels() []string { return []string{managedByLabel, instanceLabel, roleLabel} }

// runScope identifies a run and the namespace of its objects. Each run has a root object, which is created first, is
// named after the run's ID and carries the heartbeat. If the run creates a namespace, that namespace is the root
// object. If it uses an existing namespace, the probes' ServiceAccount is the root object.
type runScope struct {
	id, namespace string
}

// shared reports whether the namespace existed before the run, and has other people's objects.
func (s runScope) shared() bool { return s.namespace != s.id }

// objectName returns the name of one of the run's objects.
func (s runScope) objectName(base string) string {
	if s.shared() {
		return s.id + "-" + base
	}
	return base
}

// accountName returns the name of the probes' ServiceAccount. The account has no permissions, and the probes get no
// token.
func (s runScope) accountName() string {
	if s.shared() {
		return s.id
	}
	return "probe"
}

func (s runScope) serviceName() string { return s.objectName(serviceName) }
func (s runScope) claimName() string   { return s.objectName(claimName) }

func (s runScope) firstSnapshotName() string  { return s.objectName("first") }
func (s runScope) secondSnapshotName() string { return s.objectName("second") }
func (s runScope) restoredClaimName() string  { return s.objectName("restored") }

// podLabels returns the labels that select the run's pods of a role, and no others.
func (s runScope) podLabels(podRole role) labels.Set {
	return labels.Set{instanceLabel: s.id, roleLabel: string(podRole)}
}

// describeRoot returns the kind and the name of the root object, for messages.
func (s runScope) describeRoot() string {
	if s.shared() {
		return "ServiceAccount " + s.namespace + "/" + s.id
	}
	return "namespace " + s.id
}

// objectMeta returns the metadata for an object of the run. In a namespace that existed before the run, the run's
// ServiceAccount owns the object, so that Kubernetes deletes whatever the cleanup misses.
func (r *run) objectMeta(name string) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{
		Name:        name,
		Labels:      labels.Merge(r.Labels, labels.Set{managedByLabel: managerName, instanceLabel: r.scope.id}),
		Annotations: maps.Clone(r.Annotations),
	}
	if r.scope.shared() && r.rootUID != "" {
		meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ServiceAccount", Name: r.scope.id, UID: r.rootUID}}
	}
	return meta
}

// classMeta returns the metadata for the run's copy of a StorageClass or VolumeSnapshotClass. Classes are
// cluster-scoped, so a ServiceAccount cannot own the copy. The copy gets an owner only if the run has created a
// namespace.
func (r *run) classMeta() metav1.ObjectMeta {
	meta := r.objectMeta(r.scope.id)
	meta.OwnerReferences = nil
	if !r.scope.shared() {
		meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: r.scope.id, UID: r.rootUID}}
	}
	return meta
}

// createRootObject chooses the run's ID, and creates its namespace or its ServiceAccount.
func (r *run) createRootObject(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// Do not cancel the request, because it could still create the object after the cleanup has run.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	id := managerName + "-" + rand.String(5)
	r.scope = runScope{id: id, namespace: cmp.Or(r.Namespace, id)}
	if r.scope.shared() {
		created, err := createWithRetry(ctx, r.Kubernetes.CoreV1().ServiceAccounts(r.Namespace).Create, &v1.ServiceAccount{ObjectMeta: r.objectMeta(id)})
		if err != nil {
			return fmt.Errorf("create a ServiceAccount in namespace %s: %w%s", r.Namespace, err, adviceForRootObject(err))
		}
		r.rootUID = created.UID
		return nil
	}
	if err := r.createNamespace(ctx, labels.Set{podSecurityLabel: "restricted"}); err != nil {
		return fmt.Errorf("create a namespace for the probes: %w%s", err, adviceForRootObject(err))
	}
	return nil
}

// createNamespace creates the namespace of the run's scope. Options.Labels override defaultLabels.
func (r *run) createNamespace(ctx context.Context, defaultLabels labels.Set) error {
	meta := r.objectMeta(r.scope.id)
	meta.Labels = labels.Merge(defaultLabels, meta.Labels)
	created, err := createWithRetry(ctx, r.Kubernetes.CoreV1().Namespaces().Create, &v1.Namespace{ObjectMeta: meta})
	if err != nil {
		return err
	}
	r.rootUID = created.UID
	return nil
}

func (r *run) sendHeartbeats(ctx context.Context) {
	core := r.Kubernetes.CoreV1()
	for beat := 1; ; beat++ {
		if sleep(ctx, heartbeatPeriod); ctx.Err() != nil {
			return
		}
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, heartbeatAnnotation, strconv.Itoa(beat))
		// Errors are ignored, because the next heartbeat replaces a failed one.
		if r.scope.shared() {
			_, _ = core.ServiceAccounts(r.scope.namespace).Patch(ctx, r.scope.id, types.MergePatchType, patch, metav1.PatchOptions{})
		} else {
			_, _ = core.Namespaces().Patch(ctx, r.scope.id, types.MergePatchType, patch, metav1.PatchOptions{})
		}
	}
}

// findAbandoned returns the scopes of runs that were killed. If there are other runs, it waits for heartbeatTimeout to
// see whether their heartbeats change.
func (r *run) findAbandoned(ctx context.Context) []runScope {
	before := r.otherHeartbeats(ctx)
	if len(before) == 0 {
		return nil
	}
	sleep(ctx, heartbeatTimeout)
	if ctx.Err() != nil {
		return nil
	}
	var abandoned []runScope
	for id, beat := range r.otherHeartbeats(ctx) {
		if earlier, known := before[id]; known && earlier == beat {
			abandoned = append(abandoned, runScope{id: id, namespace: cmp.Or(r.Namespace, id)})
		}
	}
	slices.SortFunc(abandoned, func(a, b runScope) int { return strings.Compare(a.id, b.id) })
	return abandoned
}

// otherHeartbeats returns the heartbeats of the other runs, by their IDs.
func (r *run) otherHeartbeats(ctx context.Context) map[string]string {
	roots, err := r.listRootObjects(ctx)
	if err != nil && ctx.Err() == nil {
		r.addNote("Could not look for what earlier runs have left: %v.", err)
	}
	beats := map[string]string{}
	for _, a := range roots {
		if strings.TrimSuffix(a.Name, hostNamespaceSuffix) != r.scope.id && strings.HasPrefix(a.Name, managerName+"-") && a.DeletionTimestamp == nil {
			beats[a.Name] = a.Annotations[heartbeatAnnotation]
		}
	}
	return beats
}

// listRootObjects lists the objects that carry the heartbeats of runs. If this run uses an existing namespace, these
// are the runs' ServiceAccounts in that namespace. Otherwise they are the namespaces that runs have created.
func (r *run) listRootObjects(ctx context.Context) ([]metav1.ObjectMeta, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ours := metav1.ListOptions{LabelSelector: managedByLabel + "=" + managerName}
	if r.scope.shared() {
		list, err := r.Kubernetes.CoreV1().ServiceAccounts(r.scope.namespace).List(ctx, ours)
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
