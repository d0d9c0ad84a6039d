package verify

import (
	"cmp"
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/probe"
)

// quotaLag is how long a quota may still count a pod that has ended.
const quotaLag = 10 * time.Second

// job is a probe pod that ends with a result, unlike a server pod.
type job struct {
	node   *node
	pod    *v1.Pod
	result *probe.Result
	err    error
}

func (j *job) running() bool { return j.result == nil && j.err == nil }
func (j *job) queued() bool  { return quotaIsFull(j.err) }

// runJobs runs probes of one role until each has a result or an error, and calls progress with the number of finished
// probes. A probe that exceeds a quota is queued, and starts when other probes have ended.
func (r *run) runJobs(ctx context.Context, podRole role, jobs []*job, timeout time.Duration, progress func(done int)) {
	forEachParallel(jobs, func(j *job) { j.err = r.createPod(ctx, j.pod) })
	r.awaitJobs(ctx, podRole, jobs, timeout, progress)
}

// awaitJobs is like runJobs for probes whose pods the caller has already tried to create.
func (r *run) awaitJobs(ctx context.Context, podRole role, jobs []*job, timeout time.Duration, progress func(done int)) {
	lastRunning := time.Now()
	if r.pollUntil(ctx, timeout, func(ctx context.Context) bool {
		r.collectResults(ctx, podRole, jobs)
		r.startQueued(ctx, jobs)
		running, queued := len(lists.Filter(jobs, (*job).running)), len(lists.Filter(jobs, (*job).queued))
		if running > 0 {
			lastRunning = time.Now()
		}
		progress(len(jobs) - running - queued)
		return running == 0 && (queued == 0 || time.Since(lastRunning) > quotaLag)
	}) {
		return
	}
	warnings := r.latestWarnings(ctx)
	for _, j := range lists.Filter(jobs, (*job).running) {
		j.err = fmt.Errorf("no result after %s: %s", timeout, cmp.Or(warnings[j.pod.Name], describePodState(j.pod)))
	}
}

func (r *run) collectResults(ctx context.Context, podRole role, jobs []*job) {
	pods := r.listPods(ctx, podRole)
	for _, j := range jobs {
		j.pod = cmp.Or(pods[j.pod.Name], j.pod)
		if j.running() && probeEnded(j.pod) {
			j.result, j.err = resultOf(j.pod)
		}
	}
}

// startQueued creates the pods of the queued probes, and stops at the first one that the quota still refuses.
func (r *run) startQueued(ctx context.Context, jobs []*job) {
	for _, j := range lists.Filter(jobs, (*job).queued) {
		err := r.createPod(ctx, j.pod)
		if quotaIsFull(err) || ctx.Err() != nil {
			return
		}
		j.err = err
	}
}
