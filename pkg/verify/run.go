package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/text"
	"underlay/pkg/verify/probe"
)

// Options say what to verify.
type Options struct {
	// Images are tried on each node in this order, until one starts the probe.
	Images []Image
	// PullSecrets are used beside those of the images.
	PullSecrets []types.NamespacedName
	// Selector chooses the nodes by their labels; "" for all.
	Selector string
	// DNS has the pods resolve a Service. Keystone, unless it is nil, is where they connect to.
	DNS      bool
	Keystone *Keystone
	// Egress is a HOST:PORT that the pods connect to; "" for none.
	Egress string
	// Balancer adds a Service of type LoadBalancer, with these annotations.
	Balancer            bool
	BalancerAnnotations map[string]string
	// Volume adds a volume of StorageClass, or of a class of the Cinder driver if that is "".
	Volume       bool
	StorageClass string
	// SnapshotClass, unless it is "", adds snapshots of the volume and a restore, and implies Volume. SnapshotTimeout is
	// how long it may take to create, delete or restore one; 0 means DefaultSnapshotTimeout.
	SnapshotClass   string
	SnapshotTimeout time.Duration
	// PodTimeout is how long a probe may take to start; Timeout how long the load balancer or the volume may take to
	// work, and to be deleted.
	PodTimeout, Timeout time.Duration
	// ClusterCIDRs are used in fixes. They may be unknown.
	ClusterCIDRs []netip.Prefix

	// Namespace is an existing one for the run's objects; with "" the run creates its own.
	Namespace string
	// Labels and Annotations are put on every object that the run creates.
	Labels, Annotations map[string]string
	// Requests and Limits of each probe are added to the defaults: no requests, and a limit of 128Mi of memory.
	Requests, Limits v1.ResourceList
	// Overrides is a strategic merge patch in JSON for every pod, or empty.
	Overrides []byte
}

// DefaultSnapshotTimeout is enough for a backup of the run's volume on a busy cloud.
const DefaultSnapshotTimeout = 15 * time.Minute

// Verifier runs the checks. Only Kubernetes is required.
type Verifier struct {
	Kubernetes kubernetes.Interface
	// Dynamic is required for Options.SnapshotClass, and removes the snapshots of killed runs.
	Dynamic dynamic.Interface
	// Cloud and Explainer are read only after a failure. Without them the diagnosis rests on the packets alone.
	Cloud     Cloud
	Explainer Explainer
	// RoutesOff is true if it is known that the router does not carry the pods' packets by routes.
	RoutesOff bool
	// OnLink is true if the routes of `underlay node-config --on-link` carry them.
	OnLink bool
	// AllowClusterCIDR is [Route] allow-cluster-cidr.
	AllowClusterCIDR bool
	// Progress gets all checks after each change, one call at a time.
	Progress func([]Check)
	// GiveUp ends the wait for what is being deleted. Kubernetes goes on with it.
	GiveUp <-chan struct{}

	// greet and connect are how this machine contacts the load balancer and the egress address.
	greet   func(ctx context.Context, address string) (probe.Greeting, error)
	connect func(ctx context.Context, address string, timeout time.Duration) (probe.Failure, netip.AddrPort)
}

// run is one run, in its namespace.
type run struct {
	Verifier
	Options
	scope   runScope
	rootUID types.UID
	// quotasBefore are those of a shared namespace, before the run has taken anything of them.
	quotasBefore []v1.ResourceQuota
	// class is the StorageClass of the volume, if there is to be one.
	class         *storagev1.StorageClass
	snapshotClass *snapshotClass
	// pullSecrets are those that the probes use, and copiedSecrets those of them that the run has created.
	pullSecrets   []v1.LocalObjectReference
	copiedSecrets []string
	// seen is written by the checks, each in its own fields.
	seen observation

	mu     sync.Mutex
	report Report
}

// Run verifies the cluster. An error means that nothing was created. When the context ends, Run stops checking, but
// still removes what it has created.
func (v Verifier) Run(ctx context.Context, o Options) (*Report, error) {
	if v.greet == nil {
		v.greet, v.connect = probe.Greet, probe.Connect
	}
	o.Volume = o.Volume || o.SnapshotClass != ""
	o.SnapshotTimeout = cmp.Or(o.SnapshotTimeout, DefaultSnapshotTimeout)
	r := &run{Verifier: v, Options: o, report: Report{Checks: o.checks(), Findings: []Finding{}, Warnings: []Finding{}, Notes: []string{}}}
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	r.report.Namespace = r.scope.namespace
	r.seen.scope = r.scope

	var background sync.WaitGroup
	alive, stop := context.WithCancel(ctx)
	defer stop()
	background.Go(func() { r.sendHeartbeats(alive) })
	var abandoned []runScope
	var search sync.WaitGroup
	search.Go(func() { abandoned = r.findAbandoned(ctx) })

	r.check(ctx)
	r.diagnose(ctx)
	interrupted := ctx.Err() != nil
	r.skipRest(interrupted)
	r.set(CheckCleanup, Running, "looking for what earlier runs have left")
	search.Wait()
	stop()
	background.Wait()
	clean := r.cleanUp(context.WithoutCancel(ctx), abandoned)

	failed := slices.ContainsFunc(r.report.Checks, func(c Check) bool { return c.State == Failed && c.Name != CheckCleanup })
	switch {
	case interrupted || len(r.seen.serving()) == 0 || !clean && !failed:
		r.report.Result = Incomplete
	case failed:
		r.report.Result = Failed
	default:
		r.report.Result = Passed
	}
	return &r.report, nil
}

func (o *Options) checks() []Check {
	unwanted := map[string]bool{
		CheckDNS: !o.DNS, CheckKeystone: o.Keystone == nil, CheckEgress: o.Egress == "", CheckBalancer: !o.Balancer, CheckVolume: !o.Volume,
		CheckSnapshot: o.SnapshotClass == "",
	}
	var all []Check
	for _, name := range []string{
		CheckProbes, CheckPods, CheckSource, CheckMTU, CheckNodes, CheckDNS, CheckKeystone, CheckEgress, CheckBalancer, CheckVolume, CheckSnapshot, CheckCleanup,
	} {
		if !unwanted[name] {
			all = append(all, Check{Name: name, State: Waiting})
		}
	}
	return all
}

// requestTimeout is how long a step that waits for nothing but the API server may take.
const requestTimeout = 30 * time.Second

// prepare reads what the run needs, and creates the anchor last.
func (r *run) prepare(ctx context.Context) error {
	if err := r.CheckOverrides(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := r.Kubernetes.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: r.Selector})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	var foreign []string
	for i := range list.Items {
		if n := &list.Items[i]; cmp.Or(n.Labels[v1.LabelOSStable], "linux") == "linux" {
			r.seen.nodes = append(r.seen.nodes, &node{Node: n})
		} else {
			foreign = append(foreign, n.Name)
		}
	}
	if len(r.seen.nodes) == 0 {
		return errors.New("found no Linux node to verify")
	}
	if len(r.Images) == 0 {
		return errors.New("found neither a controller manager nor a CSI driver whose image has the probe: name one with --image")
	}
	if len(foreign) > 0 {
		r.note("Left out because they do not run Linux: %s.", Names(foreign))
	}
	slices.SortFunc(r.seen.nodes, func(a, b *node) int { return strings.Compare(a.Name, b.Name) })
	if r.Volume {
		if r.class, err = r.chooseClass(ctx); err != nil {
			return err
		}
	}
	if r.SnapshotClass != "" {
		if r.snapshotClass, err = r.readSnapshotClass(ctx); err != nil {
			return err
		}
	}
	if r.Namespace != "" {
		r.quotasBefore = r.listQuotas(ctx, r.Namespace)
	}
	return r.createRootObject(ctx)
}

// check runs all checks, those that do not depend on each other at the same time.
func (r *run) check(ctx context.Context) {
	r.startServers(ctx)
	if ctx.Err() != nil || len(r.seen.serving()) == 0 {
		return
	}
	var all sync.WaitGroup
	if r.Balancer {
		all.Go(func() { r.checkBalancer(ctx) })
	}
	if r.Volume {
		all.Go(func() { r.checkVolume(ctx) })
	}
	if r.DNS {
		r.awaitDNS(ctx)
	}
	r.checkNetwork(ctx)
	if r.AllowClusterCIDR {
		r.note("Pod traffic passes inside a tunnel too, so this does not show that you can turn the tunnel off. For that, run `underlay status`.")
	}
	all.Wait()
	if r.SnapshotClass != "" {
		r.checkSnapshots(ctx)
	}
}

// diagnose names no cause after an interruption: it would be a guess from a part of the facts.
func (r *run) diagnose(ctx context.Context) {
	needsCause := func(c Check) bool {
		return c.State == Failed || c.State == Running || c.Name == CheckSnapshot && c.State == Warning
	}
	if ctx.Err() != nil || !slices.ContainsFunc(r.report.Checks, needsCause) {
		return
	}
	r.set(CheckCleanup, Waiting, "after the search for the causes")
	f := r.readFacts(ctx)
	if ctx.Err() != nil {
		return
	}
	warns := map[string]bool{CheckSnapshot: r.seen.snapshot.oldImage != ""}
	if len(r.seen.outward) > 0 {
		for _, c := range r.seen.outwardChecks(f) {
			r.setCheck(c)
			warns[c.Name] = c.State == Warning
		}
	}
	for _, found := range diagnose(&r.seen, f) {
		if warns[found.Check] {
			r.report.Warnings = append(r.report.Warnings, found)
		} else {
			r.report.Findings = append(r.report.Findings, found)
		}
	}
	if warns[CheckKeystone] {
		r.note("Access from pods to Keystone may be blocked on purpose, so this is only a warning. To require it, add --egress %s.", r.Keystone.Address)
	}
}

// skipRest ends the checks that have no result.
func (r *run) skipRest(interrupted bool) {
	why := "no probe runs"
	if interrupted {
		why = "interrupted"
	}
	for _, c := range slices.Clone(r.report.Checks) {
		if (c.State == Waiting || c.State == Running) && c.Name != CheckCleanup {
			r.set(c.Name, Skipped, "%s", why)
		}
	}
}

// set changes a check, if the run has it.
func (r *run) set(name string, state State, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := Check{Name: name, State: state, Detail: text.Message(fmt.Sprintf(format, args...))}
	at := slices.IndexFunc(r.report.Checks, func(c Check) bool { return c.Name == name })
	if at < 0 || r.report.Checks[at] == now {
		return
	}
	r.report.Checks[at] = now
	if r.Progress != nil {
		r.Progress(slices.Clone(r.report.Checks))
	}
}

func (r *run) note(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Notes = appendNew(r.report.Notes, text.Message(fmt.Sprintf(format, args...)))
}

// until calls done until it returns true, and reports whether it did in time. Lists grow with the nodes, and so does
// the pause between two calls.
func (r *run) until(ctx context.Context, timeout time.Duration, done func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ctx.Err() == nil {
		if done(ctx) {
			return true
		}
		sleep(ctx, 400*time.Millisecond+time.Duration(len(r.seen.nodes))*5*time.Millisecond)
	}
	return false
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// atOnce bounds the requests that are in flight.
const atOnce = 16

// each calls do for all items, several at a time.
func each[T any](all []T, do func(T)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for _, one := range all {
		slots <- struct{}{}
		running.Go(func() {
			do(one)
			<-slots
		})
	}
	running.Wait()
}
