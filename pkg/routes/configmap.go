package routes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/neutron"
	"underlay/internal/rights"
)

// These constants say where ConfigMapLedger keeps its entries.
const (
	LedgerNamespace = "kube-system"
	LedgerName      = "underlay-routes"
	// ledgerKey holds one route per line: "10.244.1.0/24 192.0.2.7". A line for allow-cluster-cidr names a port in
	// place of the next hop: "10.244.0.0/16 port:ID".
	ledgerKey = "routes"
	// routerKey holds the ID of the router that has the routes.
	routerKey = "router"
)

// ConfigMapLedger records which routes this cluster wrote, across restarts. It is a write-ahead log: a route is recorded
// before it is added to the router, and its entry is removed after the route and its address pair are gone. So the owner
// of a route is still known after its node and instance have both disappeared.
//
// The ledger is the ConfigMap kube-system/underlay-routes, guarded by its resourceVersion. 5,000 dual-stack nodes need
// about half of the 1 MiB that a ConfigMap may have.
//
// A cluster that still has the RBAC rules of another controller may forbid access to the ConfigMap. ConfigMapLedger
// then logs the denial once, keeps the entries in memory, and tries the ConfigMap again after forbiddenDelay.
// Everything still works, but if a node and its instance are both deleted while no controller is running, the route
// stays on the router until it is removed manually.
type ConfigMapLedger struct {
	client corev1.ConfigMapInterface

	mu      sync.Mutex
	exists  bool   // the ConfigMap existed at the last read or write
	version string // the resourceVersion at the last read or write
	routes  string // the value of ledgerKey at the last read or write
	router  string // the router that carries the routes, "" if unknown
	denials backoff.Entry
	memory  []neutron.Route // the entries while the ConfigMap is forbidden
}

// forbiddenDelay is how long the API server is not called again after a Forbidden error.
const forbiddenDelay = 5 * time.Minute

// NewConfigMapLedger returns a ledger that uses client. It reads nothing yet.
func NewConfigMapLedger(client kubernetes.Interface) *ConfigMapLedger {
	return &ConfigMapLedger{client: client.CoreV1().ConfigMaps(LedgerNamespace)}
}

// Load reads all entries. Lines that are not routes are ignored.
func (l *ConfigMapLedger) Load(ctx context.Context) ([]neutron.Route, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.denials.Wait() > 0 {
		return slices.Clone(l.memory), nil
	}
	found, err := l.client.Get(ctx, LedgerName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		l.exists, l.version = false, ""
		return nil, nil
	case apierrors.IsForbidden(err):
		l.noteForbidden(ctx, err)
		return slices.Clone(l.memory), nil
	case err != nil:
		return nil, fmt.Errorf("get ConfigMap %s/%s: %w", LedgerNamespace, LedgerName, err)
	}
	l.exists, l.version, l.routes, l.router = true, found.ResourceVersion, found.Data[ledgerKey], found.Data[routerKey]
	var routes []neutron.Route
	for line := range strings.Lines(found.Data[ledgerKey]) {
		destination, hop, ok := strings.Cut(strings.TrimSpace(line), " ")
		if ok {
			routes = append(routes, neutron.Route{Destination: destination, NextHop: hop})
		}
	}
	return routes, nil
}

// Save replaces all entries in one write. It returns ErrLedgerChanged if another writer has changed the ConfigMap since
// the last Load or Save.
func (l *ConfigMapLedger) Save(ctx context.Context, routes []neutron.Route) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.denials.Wait() > 0 {
		l.memory = slices.Clone(routes)
		return nil
	}
	err := l.write(ctx, formatLedger(routes), l.router)
	if apierrors.IsForbidden(err) {
		l.noteForbidden(ctx, err)
		l.memory = slices.Clone(routes)
		return nil
	}
	return err
}

// Router returns the ID of the router that has the cluster's routes, as of the last Load or SetRouter, or "" if none is
// known.
func (l *ConfigMapLedger) Router() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.router
}

// isPersistent reports whether the entries are stored in the ConfigMap. It is false from a Forbidden error until the next
// successful write.
func (l *ConfigMapLedger) isPersistent() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.denials.Count == 0
}

// SetRouter records which router carries the routes, and returns the previous one, or "" if none is known. It writes
// only if the router has changed.
func (l *ConfigMapLedger) SetRouter(ctx context.Context, id string) (before string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before = l.router
	if before == id || !l.exists || l.denials.Wait() > 0 {
		l.router = id // the next Save stores the router's ID
		return before, nil
	}
	err = l.write(ctx, l.routes, id)
	if apierrors.IsForbidden(err) {
		l.noteForbidden(ctx, err)
		l.router, err = id, nil
	}
	return before, err
}

func (l *ConfigMapLedger) write(ctx context.Context, text, router string) error {
	desired := &v1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:       LedgerNamespace,
			Name:            LedgerName,
			ResourceVersion: l.version,
			Labels: map[string]string{
				"app.kubernetes.io/managed-by": "underlay",
				"app.kubernetes.io/component":  "routes",
			},
		},
		Data: map[string]string{ledgerKey: text},
	}
	if router != "" {
		desired.Data[routerKey] = router
	}
	var written *v1.ConfigMap
	var err error
	if l.exists {
		written, err = l.client.Update(ctx, desired, metav1.UpdateOptions{})
	} else {
		written, err = l.client.Create(ctx, desired, metav1.CreateOptions{})
	}
	switch {
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), apierrors.IsNotFound(err):
		return fmt.Errorf("%w: %w", ErrLedgerChanged, err)
	case err != nil:
		return fmt.Errorf("write ConfigMap %s/%s: %w", LedgerNamespace, LedgerName, err)
	}
	l.exists, l.version, l.denials, l.routes, l.router = true, written.ResourceVersion, backoff.Entry{}, text, router
	return nil
}

// noteForbidden records that the API server has denied access to the ConfigMap. The ConfigMap is not tried again for
// forbiddenDelay, and the ledger is kept only in memory until then. Only the first of consecutive denials is logged.
func (l *ConfigMapLedger) noteForbidden(ctx context.Context, err error) {
	if l.denials.Fail(err, forbiddenDelay); l.denials.Count > 1 {
		return
	}
	err = rights.Explain(err, rights.RouteLedger, rights.NewRouteLedger)
	klog.FromContext(ctx).Info("The route ledger is kept in memory only until the API server allows access to its ConfigMap",
		"configMap", klog.KRef(LedgerNamespace, LedgerName), "reason", err.Error())
}

func formatLedger(routes []neutron.Route) string {
	var b strings.Builder
	for _, r := range routes {
		b.WriteString(r.Destination + " " + r.NextHop + "\n")
	}
	return b.String()
}
