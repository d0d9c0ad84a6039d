package migration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"underlay/internal/rights"
)

// IsUnderlay reports whether the workload runs Underlay already: that image, one with such a
// name, or any in Underlay's chart or with flags that only Underlay has.
func (r *Running) IsUnderlay(image string) bool {
	if r.Meta.Annotations[ownChartKey] != "" {
		return true
	}
	for _, f := range flagsOf()[r.Program] {
		if _, given := r.Settings.Given[f.Name]; given && f.Own && f.Name != "user-agent" {
			return true
		}
	}
	return !slices.ContainsFunc(r.Images(), func(now string) bool {
		return now != image && !slices.ContainsFunc(strings.Split(now, "/"), func(part string) bool { return strings.HasPrefix(part, "underlay") })
	})
}

// fieldManager is whom the API server names as the author of the fields.
const fieldManager = "underlay-migrate"

// errConcurrentChange means that the workload was modified concurrently.
var errConcurrentChange = errors.New("it was modified concurrently: run the command again")

// Move applies a change to the workload and records its previous state.
func (w *Workload) Move(ctx context.Context, client kubernetes.Interface, change Change) error {
	previous := &Previous{Program: w.Program, InProgress: true, Containers: w.containers(), Sidecars: w.sidecars()}
	if len(change.after) > 0 {
		previous.MovedTo = change.after[0].Image
	}
	return w.write(ctx, client, change.after, previous)
}

// Confirm notes that the new Pods work.
func (w *Workload) Confirm(ctx context.Context, client kubernetes.Interface) error {
	previous := w.Previous()
	if previous == nil {
		return nil
	}
	previous.InProgress = false
	return w.write(ctx, client, nil, previous)
}

// Restore restores the previous state of the workload and removes the record of it. It refuses a workload that was
// Rewritten.
func (w *Workload) Restore(ctx context.Context, client kubernetes.Interface) error {
	previous := w.Previous()
	if previous == nil {
		return fmt.Errorf("%s: no previous state is recorded", w)
	}
	if how := w.Rewritten(); how != "" {
		return fmt.Errorf("%s was changed after the move: %s", w, how)
	}
	return w.write(ctx, client, previous.Containers, nil)
}

// UndoRestore gives the workload the containers and the record that it had when it was moved.
func (w *Workload) UndoRestore(ctx context.Context, client kubernetes.Interface, moved *Workload) error {
	return w.write(ctx, client, moved.containers(), moved.Previous())
}

// write changes the containers and the annotation in one request. It refuses when the
// containers are not those that w knows. Afterwards w is the object as it is now.
func (w *Workload) write(ctx context.Context, client kubernetes.Interface, wanted []container, previous *Previous) error {
	err := retry.RetryOnConflict(busyWorkload, func() error {
		now, err := w.Reload(ctx, client)
		if err != nil {
			return err
		}
		for _, at := range w.Containers {
			if at >= len(now.Pod.Containers) || !reflect.DeepEqual(containerOf(&w.Pod.Containers[at]), containerOf(&now.Pod.Containers[at])) {
				return errConcurrentChange
			}
		}
		patch, err := patchOf(now, wanted, previous)
		if err != nil {
			return err
		}
		return patchWorkload(ctx, client, w, patch)
	})
	if err != nil {
		return fmt.Errorf("change %s: %w", w, err)
	}
	return w.ReleaseFields(ctx, client)
}

// OwnsFields reports whether the API server names this package as the author of fields of the workload. Whoever applies
// other values to them on the server, as Helm 4 does, is refused with a conflict.
func (w *Workload) OwnsFields() bool { return slices.ContainsFunc(w.Meta.ManagedFields, isOwnEntry) }

func isOwnEntry(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == fieldManager }

// ReleaseFields gives up the fields that were written, and changes none. It needs a request of its own, because the API
// server notes the author after it has applied a patch. Afterwards w is the object as it is now.
func (w *Workload) ReleaseFields(ctx context.Context, client kubernetes.Interface) error {
	err := retry.RetryOnConflict(busyWorkload, func() error {
		now, err := w.Reload(ctx, client)
		if err != nil {
			return err
		}
		*w = *now
		others := slices.DeleteFunc(slices.Clone(w.Meta.ManagedFields), isOwnEntry)
		if !w.OwnsFields() || len(others) == 0 { // the API server ignores an empty list
			return nil
		}
		patch, err := json.Marshal(metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{ResourceVersion: w.Meta.ResourceVersion, ManagedFields: others}})
		if err != nil {
			return err
		}
		if err := patchWorkload(ctx, client, w, patch); err != nil {
			return err
		}
		w.Meta.ManagedFields = others
		return nil
	})
	if err != nil {
		return fmt.Errorf("release the fields of %s: %w", w, err)
	}
	return nil
}

// busyWorkload outlasts the writes of the status that follow a change of the template.
var busyWorkload = wait.Backoff{Steps: 12, Duration: 20 * time.Millisecond, Factor: 1.5}

// patchOf is a strategic merge patch: what it does not name stays.
func patchOf(now *Workload, wanted []container, previous *Previous) ([]byte, error) {
	type object = map[string]any
	var remembered any
	if previous != nil {
		text, err := json.Marshal(previous)
		if err != nil {
			return nil, fmt.Errorf("encode the previous state: %w", err)
		}
		remembered = string(text)
	}
	patch := object{"metadata": object{"resourceVersion": now.Meta.ResourceVersion, "annotations": object{previousKey: remembered}}}
	var containers []object
	for _, c := range wanted {
		one := object{"name": c.Name, "image": c.Image, "command": orNil(c.Command), "args": orNil(c.Args)}
		one["securityContext"] = object{"runAsUser": c.User}
		if c.User == nil && c.Plain && now.onlyUser(c.Name) {
			one["securityContext"] = nil // an empty one would be another template
		}
		containers = append(containers, one)
	}
	if len(containers) > 0 {
		patch["spec"] = object{"template": object{"spec": object{"containers": containers}}}
	}
	return json.Marshal(patch)
}

// onlyUser reports whether a container's securityContext says no more than the user.
func (w *Workload) onlyUser(name string) bool {
	return slices.ContainsFunc(w.Pod.Containers, func(c v1.Container) bool {
		own := c.SecurityContext
		return c.Name == name && (own == nil || *own == v1.SecurityContext{RunAsUser: own.RunAsUser})
	})
}

// orNil removes a list that is empty.
func orNil(list []string) any {
	if len(list) == 0 {
		return nil
	}
	return list
}

func patchWorkload(ctx context.Context, client kubernetes.Interface, w *Workload, patch []byte) (err error) {
	options, namespace, name := metav1.PatchOptions{FieldManager: fieldManager}, w.Meta.Namespace, w.Meta.Name
	switch w.Kind {
	case DaemonSet:
		_, err = client.AppsV1().DaemonSets(namespace).Patch(ctx, name, types.StrategicMergePatchType, patch, options)
	case Deployment:
		_, err = client.AppsV1().Deployments(namespace).Patch(ctx, name, types.StrategicMergePatchType, patch, options)
	case StatefulSet:
		_, err = client.AppsV1().StatefulSets(namespace).Patch(ctx, name, types.StrategicMergePatchType, patch, options)
	default:
		err = errors.New("it cannot be changed in place")
	}
	return err
}

// Reload reads the workload as it is now.
func (w *Workload) Reload(ctx context.Context, client kubernetes.Interface) (*Workload, error) {
	var f Found
	namespace, name := w.Meta.Namespace, w.Meta.Name
	var err error
	switch w.Kind {
	case DaemonSet:
		o, problem := client.AppsV1().DaemonSets(namespace).Get(ctx, name, metav1.GetOptions{})
		if err = problem; err == nil {
			f.addDaemonSet(o)
		}
	case Deployment:
		o, problem := client.AppsV1().Deployments(namespace).Get(ctx, name, metav1.GetOptions{})
		if err = problem; err == nil {
			f.addDeployment(o)
		}
	case StatefulSet:
		o, problem := client.AppsV1().StatefulSets(namespace).Get(ctx, name, metav1.GetOptions{})
		if err = problem; err == nil {
			f.addStatefulSet(o)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", w, err)
	}
	for _, now := range f.Workloads {
		if now.Program == w.Program {
			return now, nil
		}
	}
	return nil, errConcurrentChange
}

// Grant gives the subject the rights of the program in dedicated Underlay roles. It overwrites those roles if they
// exist, and changes no others.
func (p Program) Grant(ctx context.Context, client kubernetes.Interface, subject rbacv1.Subject) error {
	force := true
	options := metav1.PatchOptions{FieldManager: fieldManager, Force: &force}
	for _, object := range rights.Objects(p.component(), subject) {
		body, err := json.Marshal(object)
		if err != nil {
			return fmt.Errorf("encode a role: %w", err)
		}
		rbac := client.RbacV1()
		switch o := object.(type) {
		case *rbacv1.ClusterRole:
			_, err = rbac.ClusterRoles().Patch(ctx, o.Name, types.ApplyPatchType, body, options)
		case *rbacv1.ClusterRoleBinding:
			_, err = rbac.ClusterRoleBindings().Patch(ctx, o.Name, types.ApplyPatchType, body, options)
		case *rbacv1.Role:
			_, err = rbac.Roles(o.Namespace).Patch(ctx, o.Name, types.ApplyPatchType, body, options)
		case *rbacv1.RoleBinding:
			_, err = rbac.RoleBindings(o.Namespace).Patch(ctx, o.Name, types.ApplyPatchType, body, options)
		}
		if err != nil {
			return fmt.Errorf("grant rights to %s: %w", subject.Name, err)
		}
	}
	return nil
}
