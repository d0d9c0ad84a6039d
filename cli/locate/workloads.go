package locate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/migration"
)

// findWorkloads sets the workloads. A missing right is no error, but a cluster that cannot be reached is.
func (s *Setup) findWorkloads(ctx context.Context, client kubernetes.Interface, machine Machine) error {
	found, err := migration.Search(ctx, client)
	if status := apierrors.APIStatus(nil); err != nil && (!errors.As(err, &status) && ctx.Err() == nil || apierrors.IsUnauthorized(err)) {
		return fmt.Errorf("reach the cluster: %w", err)
	}
	s.Unsearched = err
	var managers []*migration.Running
	for _, w := range slices.SortedStableFunc(slices.Values(found.Workloads), byLikelihood) {
		r, _ := machine.Open(ctx, client, w) // what is missing shows when its cloud.conf is read
		if r.Other(ctx) != "" {
			continue // this cluster only hosts it
		}
		switch {
		case w.Program == migration.ControllerManager:
			managers = append(managers, r)
		case w.Kind == migration.DaemonSet || !r.Controls():
			s.NodeDriver = cmp.Or(s.NodeDriver, r)
		default:
			s.Driver = cmp.Or(s.Driver, r)
		}
	}
	return s.chooseManager(managers)
}

// byLikelihood sorts first the workloads that should have Pods, then those that have ready ones, then those in
// kube-system.
func byLikelihood(a, b *migration.Workload) int {
	rank := func(w *migration.Workload) (n int) {
		for _, is := range []bool{w.Wanted > 0, w.Ready > 0, w.Meta.Namespace == metav1.NamespaceSystem} {
			if n *= 2; is {
				n++
			}
		}
		return n
	}
	return cmp.Compare(rank(b), rank(a))
}

func (s *Setup) chooseManager(all []*migration.Running) error {
	names := make([]string, len(all))
	for i, r := range all {
		names[i] = r.Meta.Namespace + "/" + r.Meta.Name
		if s.flags.Manager == "" || s.flags.Manager == names[i] || s.flags.Manager == r.Meta.Name {
			s.Manager, s.OtherManagers = r, slices.Delete(all, i, i+1)
			return nil
		}
	}
	switch {
	case s.flags.Manager == "":
		return nil
	case len(all) == 0:
		return fmt.Errorf("--controller-manager: %w", s.noManager())
	}
	return fmt.Errorf("--controller-manager: there is no %q, only %s", s.flags.Manager, strings.Join(names, ", "))
}

// Open is w.Open. On a node of the cluster, the files that the workload mounts from its nodes can be read too.
func (m Machine) Open(ctx context.Context, client kubernetes.Interface, w *migration.Workload) (*migration.Running, error) {
	r, err := w.Open(ctx, client)
	if m.isNodeOf(ctx, client, w) {
		r.OnNode(m.Env.ReadFile)
	}
	return r, err
}

// isNodeOf reports whether a workload mounts files of its nodes, and this machine is a node of the cluster. Names are
// not unique, so the machine ID that the kubelet reports has to match too.
func (m Machine) isNodeOf(ctx context.Context, client kubernetes.Interface, w *migration.Workload) bool {
	if m.Hostname == "" || m.Env.ReadFile == nil || !slices.ContainsFunc(w.Pod.Volumes, func(v v1.Volume) bool { return v.HostPath != nil }) {
		return false
	}
	if w.Program == migration.Driver && w.Kind == migration.DaemonSet {
		return false // its cloud.conf is never read
	}
	id, err := m.Env.ReadFile("/etc/machine-id")
	if err != nil {
		return false
	}
	name := strings.ToLower(m.Hostname)
	short, _, _ := strings.Cut(name, ".")
	return slices.ContainsFunc(slices.Compact([]string{name, short}), func(name string) bool {
		node, err := client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		return err == nil && node.Status.NodeInfo.MachineID != "" && node.Status.NodeInfo.MachineID == strings.TrimSpace(string(id))
	})
}

// brief replaces the long text of a refusal of the API server: "list Pods: forbidden".
func brief(err error) error {
	if !apierrors.IsForbidden(err) {
		return err
	}
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		if errors.Unwrap(inner) == nil {
			return errors.New(strings.TrimSuffix(err.Error(), inner.Error()) + "forbidden")
		}
	}
	return err
}
