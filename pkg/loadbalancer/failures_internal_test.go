package loadbalancer

import (
	"testing"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

var cipherUpdate = plan.UpdateListener{Key: tree.Key{Transport: tree.TCP, Port: 80}, Settings: tree.ListenerSettings{TLSCiphers: new("HIGH")}}

func TestTLSRollback_SurvivesOnlyAnOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		result apply.Result
		want   bool
	}{
		"no response":            {apply.Result{Err: cloud.ErrAmbiguous}, true},
		"unavailable":            {apply.Result{Err: cloud.ErrUnavailable}, true},
		"refused":                {apply.Result{Err: cloud.ErrInvalid}, false},
		"done before the outage": {apply.Result{Done: []step.Step{cipherUpdate}, Err: cloud.ErrUnavailable}, false},
	} {
		rollback := tlsRollback{undo: cipherUpdate}
		rollback.recordWrites(newSharedFixture().owner, tt.result)
		if got := rollback.undo != nil; got != tt.want {
			t.Errorf("%s: got pending %t, want %t", name, got, tt.want)
		}
	}
}

func TestTLSRollback_SuspectsFailedRequest(t *testing.T) {
	for name, tt := range map[string]struct {
		err                 error
		alreadyFailed, want bool
	}{
		"no response":                   {err: cloud.ErrAmbiguous, want: true},
		"no response, already in ERROR": {err: cloud.ErrAmbiguous, alreadyFailed: true},
		"refused":                       {err: cloud.ErrInvalid},
	} {
		observed := newSharedFixture().owner
		observed.children.Failed = tt.alreadyFailed
		var rollback tlsRollback
		rollback.recordWrites(observed, apply.Result{Failed: cipherUpdate, Err: tt.err})
		if got := rollback.unverified != nil; got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}

func TestTLSRollback_DeletesFailedListener(t *testing.T) {
	sharedCases[bool]{
		"settings were rejected":   {nil, true},
		"amphora does not respond": {func(f *sharedFixture) { f.owner.health.Unresponsive = true }, false},
		"load balancer is pending": {func(f *sharedFixture) { f.old.Provisioning = tree.PendingUpdate }, false},
		"child is pending":         {func(f *sharedFixture) { f.owner.children.Pending = 1 }, false},
		"on a standby": {func(f *sharedFixture) {
			f.owner.actual.Balancer, f.owner.assigned.Standby = f.next, []*tree.Balancer{f.old}
		}, false},
	}.runWithController(t, func(_ *testing.T, f *sharedFixture, c *Controller) bool {
		f.old.Listeners[0].Provisioning = tree.Failed
		rollback := tlsRollback{unverified: cipherUpdate, before: &tree.Balancer{ID: f.old.ID}}
		state := c.newServiceState(f.owner.kube.Service)
		rollback.prepareIfChangeFailed(f.owner, &state.certificates, f.reconcile.attempts.memory)
		return rollback.undo != nil
	})
}

func TestSetCreateFallbacks_GivesUpAddress(t *testing.T) {
	for name, tt := range map[string]struct {
		err      error
		failures int
		want     bool
	}{
		"repeated provider errors": {cloudapi.ErrProvider, maxProviderFailures, true},
		"one provider error":       {cloudapi.ErrProvider, 1, false},
		"repeated quota errors":    {cloud.ErrQuota, maxProviderFailures, false},
	} {
		tried := &newSharedFixture().reconcile.attempts
		job := apply.Job{Steps: []step.Step{plan.CreateLoadBalancer{}}}
		for range tt.failures {
			tried.memory.Hold(retry.Key(job.Steps[0]), tt.err, createBackoff)
		}
		if tried.setCreateFallbacks(&job); job.AnyAddress != tt.want {
			t.Errorf("%s: got %t, want %t", name, job.AnyAddress, tt.want)
		}
	}
}

func TestCheckBackoff_PostponesBalancerUpdate(t *testing.T) {
	sharedCases[bool]{
		"healthy":        {nil, false},
		"child in ERROR": {func(f *sharedFixture) { f.owner.children.Failed = true }, true},
		"guest":          {func(f *sharedFixture) { f.owner.children.Failed, f.owner.actual.Owned = true, false }, false},
		"cleanup":        {func(f *sharedFixture) { f.owner.children.Failed, f.owner.kube.cleaningUp = true, true }, false},
		"previous one":   {func(f *sharedFixture) { f.owner.children.Failed, f.owner.actual.Balancer = true, f.next }, false},
	}.run(t, func(f *sharedFixture) bool {
		return f.reconcile.attempts.checkBackoff(f.owner, plan.UpdateLoadBalancer{ID: f.old.ID}) != nil
	})
}

func TestRecordDone_DelaysRemovalOfSecurityGroup(t *testing.T) {
	removal, leave := plan.SetMembers{Removed: []tree.Target{{Address: testNodeIP}}}, plan.SetPortGroups{Remove: []string{"group"}}
	for name, tt := range map[string]struct {
		steps []step.Step // all but the last are done
		want  bool
	}{
		"member removed from one pool": {[]step.Step{removal, plan.SetMembers{}, leave}, true},
		"no member removed":            {[]step.Step{plan.SetMembers{}, leave}, false},
		"group is added":               {[]step.Step{removal, plan.SetPortGroups{Add: &plan.GroupRef{ID: "group"}}}, false},
	} {
		tried, last := &newSharedFixture().reconcile.attempts, len(tt.steps)-1
		tried.recordDone(tt.steps, tt.steps[:last])
		if err := tried.memory.StepHeld(tt.steps[last]); (err != nil) != tt.want {
			t.Errorf("%s: got %v, want delayed: %t", name, err, tt.want)
		}
	}
}
