package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/probe"
)

// hostNamespaceSuffix is appended to a run's ID to name the namespace of its host senders.
const hostNamespaceSuffix = "-host"

var errNotOnHostNetwork = errors.New("a mutating webhook or --overrides has turned hostNetwork off")

// hostPathsFrom returns the paths from the i-th node's own addresses to the server pods of other nodes. It samples the
// same nodes as pathsFrom.
func hostPathsFrom(nodes []*node, i int) []*path {
	toPods, _ := pathsFrom(nodes, i)
	paths := lists.Filter(toPods, func(p *path) bool {
		return !p.sameNode() && firstInFamily(p.from.internalIPs(), p.ipv6()).IsValid()
	})
	for _, p := range paths {
		p.fromHost = true
	}
	return paths
}

// checkNodeToPod runs a sender on the host network of each node. A cluster may forbid such pods, so a sender that does
// not run never fails the check. If packets are lost, the check stays Running until the diagnosis has decided between
// Failed and Warning.
//
// It must run after the other probes of the network, the load balancer and the volume. Its pods would otherwise compete
// with them for a quota, and the servers would report its datagrams to findLostDirection as those of pods.
func (r *run) checkNodeToPod(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	nodes := r.observed.nodesWithServer()
	var senders []*node
	paths := map[*node][]*path{}
	for i, n := range nodes {
		if paths[n] = hostPathsFrom(nodes, i); n.problem == "" && len(paths[n]) > 0 {
			senders = append(senders, n)
		}
	}
	if len(senders) == 0 {
		r.setState(CheckNodeToPod, Skipped, "no path to check")
		return
	}
	r.setState(CheckNodeToPod, Running, "starting on %s", step.Count(len(senders), "node"))
	jobs, err := r.runHostSenders(ctx, senders, paths)
	if ctx.Err() != nil {
		return
	}
	var untested []string
	for _, j := range jobs {
		if failure := r.observed.recordHostPaths(j, paths[j.node]); failure != nil {
			if untested = append(untested, j.node.Name); err == nil {
				err = failure
			}
		}
	}
	check := r.observed.nodeToPodCheck(Running)
	if err != nil {
		detail, note := r.describeHostSenderFailure(err)
		from := "nodes"
		if len(r.observed.hostPaths) > 0 {
			from = Names(untested)
			detail = fmt.Sprintf("no result from %s; the other nodes reach pods", from)
		}
		r.addNote("Traffic from %s to pods was not tested. %s", from, note)
		if check.State != Running {
			check.State, check.Detail = Skipped, detail
		}
	}
	r.setCheck(check)
}

// runHostSenders runs a host sender on each of the nodes. It returns an error if it could not create the first of them.
func (r *run) runHostSenders(ctx context.Context, nodes []*node, paths map[*node][]*path) ([]*job, error) {
	host, release, err := r.prepareHostSenders(ctx)
	defer release()
	if err != nil {
		return nil, err
	}
	jobs := make([]*job, len(nodes))
	for i, n := range nodes {
		task := probe.Task{Run: r.scope.id, Pods: addressesOf(paths[n])}
		jobs[i] = &job{node: n, pod: host.newPod(roleHostSender, fmt.Sprintf("-%d", i), n, task)}
		jobs[i].pod.Spec.HostNetwork = true
	}
	// Create one pod first, so that a policy against the host network records one violation, and not one for each node.
	first := jobs[0]
	if first.err = host.createPod(ctx, first.pod); first.err != nil && !first.queued() {
		return nil, first.err
	}
	forEachParallel(jobs[1:], func(j *job) { j.err = host.createPod(ctx, j.pod) })
	// These pods get less time to start than others, because their nodes have the image and set up no network for them.
	host.awaitJobs(ctx, roleHostSender, jobs, r.PodTimeout/3+maxProbeDuration, func(done int) {
		r.setState(CheckNodeToPod, Running, "results from %d of %s", done, step.Count(len(jobs), "node"))
	})
	// Free the quota for the pods of the snapshot check. After an error, the cleanup deletes the pod.
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	forEachParallel(jobs, func(j *job) {
		_ = r.Kubernetes.CoreV1().Pods(host.scope.namespace).Delete(ctx, j.pod.Name, metav1.DeleteOptions{})
	})
	return jobs, nil
}

// prepareHostSenders returns the run in whose namespace the host senders are created. The caller must call release
// when they have ended, even after an error.
//
// With Options.Namespace, that is r itself. A namespace that r has created enforces the Pod Security level "restricted",
// which forbids the host network, so the senders get a second one. It has no Pod Security label except for those of
// Options.Labels, so the cluster's own default decides whether they may run. It has its own heartbeat, so that later
// runs remove it like the namespace of any killed run.
func (r *run) prepareHostSenders(ctx context.Context) (host *run, release func(), err error) {
	if r.scope.shared() {
		return r, func() {}, nil
	}
	id := r.scope.id + hostNamespaceSuffix
	host = &run{Verifier: r.Verifier, Options: r.Options, scope: runScope{id: id, namespace: id}, observed: observation{nodes: r.observed.nodes}}
	host.Balancer, host.Volume, host.SnapshotClass = false, false, ""
	// Do not cancel the request, because it could still create the namespace after the cleanup has run.
	creating, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	if err := host.createNamespace(creating, nil); err != nil {
		return nil, func() {}, fmt.Errorf("create namespace %s: %w", id, err)
	}
	r.hostRun = host
	alive, stop := context.WithCancel(ctx)
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() { host.sendHeartbeats(alive) })
	return host, func() {
		stop()
		heartbeats.Wait()
		deleting, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		_ = r.Kubernetes.CoreV1().Namespaces().Delete(deleting, id, metav1.DeleteOptions{}) // after an error, the cleanup deletes it
	}, host.createPodPrerequisites(ctx)
}

// recordHostPaths stores the result of a host sender in its paths, or returns why there is no usable result.
func (o *observation) recordHostPaths(j *job, paths []*path) error {
	switch {
	case j.err != nil:
		return j.err
	case !j.pod.Spec.HostNetwork:
		return errNotOnHostNetwork
	case len(j.result.Pods) != len(paths):
		return errors.New("the probe's result is incomplete")
	}
	for i, p := range paths {
		p.Path = j.result.Pods[i]
	}
	o.hostPaths = append(o.hostPaths, paths...)
	return nil
}

// nodeToPodCheck returns the result of the check, which has the state onLoss if packets were lost.
func (o *observation) nodeToPodCheck(onLoss State) Check {
	passed := "TCP and UDP on " + step.Count(len(o.hostPaths), "path")
	check := checkResultForPaths(CheckNodeToPod, o.hostPaths, (*path).anyProtocolFailed, passed, "no answer")
	if check.State == Failed {
		check.State = onLoss
	}
	return check
}

// describeHostSenderFailure returns the detail of the skipped check, and sentences that say why a host sender has not
// run and how to run it.
func (r *run) describeHostSenderFailure(err error) (detail, note string) {
	refused := refusalOf(err)
	fix := "use a namespace that allows pods on the host network: --namespace NAME"
	switch {
	case refused == nil:
		if !errors.Is(err, errNotOnHostNetwork) {
			fix = "raise --pod-timeout if the nodes are slow, or " + fix
		}
		return "no probe ran on the host network", fmt.Sprintf("A probe did not run on the host network: %v. To test it, %s.", err, fix)
	case refused.source == byPodSecurity && !r.scope.shared():
		fix = "add --label " + podSecurityLabel + "=privileged"
	case slices.Contains([]admissionSource{byQuota, byLimitRange}, refused.source):
		fix = "make room for one more pod, or " + fix
	}
	return string(refused.source) + " refuses the probes on the host network",
		fmt.Sprintf("%s refuses the probes on the host network: %s. To test it, %s.", refused.describeSource(), refused.message, fix)
}
