package verify

import (
	"cmp"
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/verify/probe"
)

// quotaLag is how long a quota may still count a pod that has ended.
const quotaLag = 10 * time.Second

// job is a probe that ends with a result.
type job struct {
	on     *node
	pod    *v1.Pod
	result *probe.Result
	err    error
}

func (j *job) running() bool { return j.result == nil && j.err == nil }
func (j *job) queued() bool  { return quotaIsFull(j.err) }

// runJobs runs probes of one role until each has a result or an error. progress hears how many have. Probes for which a
// quota has no room take the places of those that end.
func (r *run) runJobs(ctx context.Context, as role, jobs []*job, timeout time.Duration, progress func(done int)) {
	each(jobs, func(j *job) { j.err = r.createPod(ctx, j.pod) })
	r.awaitJobs(ctx, as, jobs, timeout, progress)
}

// awaitJobs is runJobs for probes whose pods were requested already.
func (r *run) awaitJobs(ctx context.Context, as role, jobs []*job, timeout time.Duration, progress func(done int)) {
	lastRunning := time.Now()
	if r.until(ctx, timeout, func(ctx context.Context) bool {
		r.collectResults(ctx, as, jobs)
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
	warnings := r.warnings(ctx)
	for _, j := range lists.Filter(jobs, (*job).running) {
		j.err = fmt.Errorf("no result after %s: %s", timeout, cmp.Or(warnings[j.pod.Name], describe(j.pod)))
	}
}

func (r *run) collectResults(ctx context.Context, as role, jobs []*job) {
	pods := r.listPods(ctx, as)
	for _, j := range jobs {
		j.pod = cmp.Or(pods[j.pod.Name], j.pod)
		if j.running() && ended(j.pod) {
			j.result, j.err = resultOf(j.pod)
		}
	}
}

// startQueued stops at the first probe that the quota still refuses.
func (r *run) startQueued(ctx context.Context, jobs []*job) {
	for _, j := range lists.Filter(jobs, (*job).queued) {
		err := r.createPod(ctx, j.pod)
		if quotaIsFull(err) || ctx.Err() != nil {
			return
		}
		j.err = err
	}
}
