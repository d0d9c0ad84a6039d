package migration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/nodestate"
	"underlay/pkg/volumes/block"
)

// Baseline is the cluster state that a move must preserve.
type Baseline struct {
	// providers are the provider IDs of the nodes that are initialized.
	providers map[string]string
	// addresses are those of the Services of type LoadBalancer; "" where one has none.
	addresses map[string]string
	// attachments are volumes on nodes that hold them.
	attachments map[string]bool
	// drivers are the nodes on which the driver is registered.
	drivers map[string]bool
}

// TakeBaseline reads what the cluster has now.
func TakeBaseline(ctx context.Context, client kubernetes.Interface) (*Baseline, error) {
	o := &Baseline{providers: map[string]string{}, addresses: map[string]string{}, attachments: map[string]bool{}, drivers: map[string]bool{}}
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	for i := range nodes.Items {
		if node := &nodes.Items[i]; !nodestate.Uninitialized(node) && node.DeletionTimestamp == nil {
			o.providers[node.Name] = node.Spec.ProviderID
		}
	}
	services, err := client.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list Services: %w", err)
	}
	for i := range services.Items {
		s := &services.Items[i]
		var all []string
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			all = append(all, ingress.IP+ingress.Hostname)
		}
		if s.Spec.Type == v1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil && s.DeletionTimestamp == nil {
			o.addresses[s.Namespace+"/"+s.Name] = strings.Join(all, " ")
		}
	}
	attachments, err := client.StorageV1().VolumeAttachments().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list VolumeAttachments: %w", err)
	}
	for i := range attachments.Items {
		a := &attachments.Items[i]
		if a.Spec.Attacher == block.DriverName && a.Status.Attached && a.DeletionTimestamp == nil {
			o.attachments[a.Name] = true
		}
	}
	registered, err := client.StorageV1().CSINodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list CSINodes: %w", err)
	}
	for _, node := range registered.Items {
		for _, driver := range node.Spec.Drivers {
			o.drivers[node.Name] = o.drivers[node.Name] || driver.Name == block.DriverName
		}
	}
	return o, nil
}

// Counts returns the number of nodes, Services with an address, and attached volumes.
func (b *Baseline) Counts() (nodes, services, attachments int) {
	for _, addresses := range b.addresses {
		if addresses != "" {
			services++
		}
	}
	return len(b.providers), services, len(b.attachments)
}

// Regressions compares the baseline with the current state. Nodes and Services that were deleted in the meantime are
// ignored.
func (b *Baseline) Regressions(ctx context.Context, client kubernetes.Interface, p Program) ([]string, error) {
	now, err := TakeBaseline(ctx, client)
	if err != nil {
		return nil, err
	}
	var lost []string
	if p == Driver {
		nodes, err := absentNodes(ctx, client) // all that there are
		if err != nil {
			return nil, err
		}
		for name, had := range b.drivers {
			if absent, there := nodes[name]; had && there && !absent && !now.drivers[name] {
				lost = append(lost, "the driver is not registered on node "+name)
			}
		}
		slices.Sort(lost)
		return lost, nil
	}
	for name, id := range b.providers {
		if other, there := now.providers[name]; there && other != id {
			lost = append(lost, fmt.Sprintf("node %s has the provider ID %q instead of %q", name, other, id))
		}
	}
	for name, addresses := range b.addresses {
		switch other, there := now.addresses[name]; {
		case !there || addresses == "" || other == addresses:
		case other == "":
			lost = append(lost, fmt.Sprintf("Service %s has no address instead of %s", name, addresses))
		default:
			lost = append(lost, fmt.Sprintf("Service %s has the address %s instead of %s", name, other, addresses))
		}
	}
	slices.Sort(lost)
	return lost, nil
}

// Lease is the leader lease of a controller manager.
type Lease struct{ Namespace, Name string }

// Lease returns the lease that the program's flags name, or nil without leader election.
func (r *Running) Lease() *Lease {
	if r.Program != ControllerManager || r.Settings.Given["leader-elect"] == "false" {
		return nil
	}
	return &Lease{
		Namespace: r.Settings.Get("leader-elect-resource-namespace", metav1.NamespaceSystem),
		Name:      r.Settings.Get("leader-elect-resource-name", "cloud-controller-manager"),
	}
}

// Holder returns the current holder of the lease, or "".
func (l *Lease) Holder(ctx context.Context, client kubernetes.Interface) (string, error) {
	lease, err := client.CoordinationV1().Leases(l.Namespace).Get(ctx, l.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the leader lease %s/%s: %w", l.Namespace, l.Name, err)
	}
	spec := lease.Spec
	if spec.HolderIdentity == nil || spec.RenewTime == nil || spec.LeaseDurationSeconds == nil ||
		time.Since(spec.RenewTime.Time) > 2*time.Duration(*spec.LeaseDurationSeconds)*time.Second {
		return "", nil
	}
	return *spec.HolderIdentity, nil
}

// Failing returns the Services that had an address and have failed to reconcile since the given time, each with the
// controller manager's message.
func (b *Baseline) Failing(ctx context.Context, client kubernetes.Interface, since time.Time) ([]string, error) {
	events, err := client.CoreV1().Events("").List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.kind=Service"})
	if err != nil {
		return nil, fmt.Errorf("list events: %w", err)
	}
	type word struct {
		at   time.Time
		text string
	}
	last := map[string]word{}
	for i := range events.Items {
		e := &events.Items[i]
		name := e.InvolvedObject.Namespace + "/" + e.InvolvedObject.Name
		at := e.LastTimestamp.Time
		if e.Series != nil {
			at = e.Series.LastObservedTime.Time
		}
		failed, done := e.Reason == "SyncLoadBalancerFailed", e.Reason == "EnsuredLoadBalancer"
		if b.addresses[name] == "" || at.Before(since) || !failed && !done || at.Before(last[name].at) {
			continue
		}
		last[name] = word{at: at}
		if failed {
			last[name] = word{at: at, text: e.Message}
		}
	}
	var failing []string
	for name, w := range last {
		if w.text != "" {
			failing = append(failing, "Service "+name+": "+w.text)
		}
	}
	slices.Sort(failing)
	return failing, nil
}
