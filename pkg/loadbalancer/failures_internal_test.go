package loadbalancer

import (
	"cmp"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/testing/balancertest"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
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
		observed.Children.Failed = tt.alreadyFailed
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
		"amphora does not respond": {func(f *sharedFixture) { f.owner.Health.Unresponsive = true }, false},
		"load balancer is pending": {func(f *sharedFixture) { f.old.Provisioning = tree.PendingUpdate }, false},
		"child is pending":         {func(f *sharedFixture) { f.owner.Children.Pending = 1 }, false},
		"on a standby": {func(f *sharedFixture) {
			f.owner.Actual.Balancer, f.owner.Assigned.Standby = f.next, []*tree.Balancer{f.old}
		}, false},
	}.runWithController(t, func(_ *testing.T, f *sharedFixture, c *Controller) bool {
		f.old.Listeners[0].Provisioning = tree.Failed
		rollback := tlsRollback{unverified: cipherUpdate, before: &tree.Balancer{ID: f.old.ID}}
		state := c.newServiceState(f.owner.Kube.Service)
		rollback.prepareUndoIfFailed(f.owner, state.memory.Certificates(), f.reconcile.attempts.memory)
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
		"child in ERROR": {func(f *sharedFixture) { f.owner.Children.Failed = true }, true},
		"guest":          {func(f *sharedFixture) { f.owner.Children.Failed, f.owner.Actual.Owned = true, false }, false},
		"cleanup":        {func(f *sharedFixture) { f.owner.Children.Failed, f.owner.Kube.CleaningUp = true, true }, false},
		"previous one":   {func(f *sharedFixture) { f.owner.Children.Failed, f.owner.Actual.Balancer = true, f.next }, false},
	}.run(t, func(f *sharedFixture) bool {
		return f.reconcile.attempts.Check(f.owner, plan.UpdateLoadBalancer{ID: f.old.ID}) != nil
	})
}

func TestRecordDone_DelaysRemovalOfSecurityGroup(t *testing.T) {
	removal, leave := plan.SetMembers{Removed: []tree.Target{{Address: balancertest.NodeIP}}}, plan.SetPortGroups{Remove: []string{"group"}}
	for name, tt := range map[string]struct {
		steps []step.Step // all but the last are done
		want  bool
	}{
		"member removed from one pool": {[]step.Step{removal, plan.SetMembers{}, leave}, true},
		"no member removed":            {[]step.Step{plan.SetMembers{}, leave}, false},
		"step changes no group":        {[]step.Step{removal, plan.SetMembers{}}, false},
		"group is added":               {[]step.Step{removal, plan.SetPortGroups{Add: &plan.GroupRef{ID: "group"}}}, false},
	} {
		tried, last := &newSharedFixture().reconcile.attempts, len(tt.steps)-1
		tried.recordCompletedSteps(tt.steps, tt.steps[:last])
		if err := tried.memory.StepHeld(tt.steps[last]); (err != nil) != tt.want {
			t.Errorf("%s: got %v, want delayed: %t", name, err, tt.want)
		}
	}
}

func TestHandleStepFailure_ChoosesBackoff(t *testing.T) {
	create := plan.CreateLoadBalancer{}
	for name, tt := range map[string]struct {
		step    step.Step
		err     error
		waits   bool
		backoff time.Duration
	}{
		"creation is invalid":              {create, cloud.ErrInvalid, false, retry.Lacking.First},
		"creation failed after a refusal":  {create, errors.Join(cloud.ErrInvalid, apply.ErrAfterRefusal), false, createBackoff.First},
		"address is taken":                 {create, cloudapi.ErrAddressTaken, false, createBackoff.First},
		"creation may still be running":    {create, cloud.ErrAmbiguous, true, 0},
		"certificate was not deleted":      {plan.DeleteCertificate{}, errTest, false, retry.Lacking.First},
		"certificate can never be deleted": {plan.DeleteCertificate{}, certificates.ErrNotDeletable, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newSharedFixture()
			c := f.newController(t)
			waits := c.handleStepFailure(t.Context(), f.reconcile, f.owner, tt.step, tt.err).wait != nil
			if backoff := f.reconcile.state.retries.End(true); waits != tt.waits || backoff != tt.backoff {
				t.Errorf("%s: got waits: %t, backoff %v, want %t, %v", name, waits, backoff, tt.waits, tt.backoff)
			}
		})
	}
}

// After the cleanup, nothing would delete the private key.
func TestHandleStepFailure_PostponesCertificateDeletion(t *testing.T) {
	sharedCases[bool]{
		"Service exists": {nil, true},
		"cleanup":        {func(f *sharedFixture) { f.owner.Kube.CleaningUp = true }, false},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) bool {
		c.handleStepFailure(t.Context(), f.reconcile, f.owner, plan.DeleteCertificate{}, errTest)
		return errors.Is(f.reconcile.state.retries.StepHeld(plan.DeleteCertificate{}), plan.ErrPostponed)
	})
}

func TestTLSRollback_DelaysRejectedSettings(t *testing.T) {
	sharedCases[bool]{
		"on a standby": {func(f *sharedFixture) {
			f.owner.Actual.Balancer, f.owner.Assigned.Standby = f.next, []*tree.Balancer{f.old}
		}, true},
		"settings did not change": {func(f *sharedFixture) { f.reconcile.state.tls.before = f.old }, false},
	}.run(t, func(f *sharedFixture) bool {
		f.old.Listeners[0].Provisioning = tree.Failed
		state := f.reconcile.state
		state.tls = tlsRollback{unverified: cipherUpdate, before: cmp.Or(state.tls.before, &tree.Balancer{ID: f.old.ID})}
		state.handleTLSFailures(f.owner)
		return state.retries.StepHeld(cipherUpdate) != nil
	})
}

func TestTLSRollback_StaysPendingUntilSent(t *testing.T) {
	f := newSharedFixture()
	state := f.reconcile.state
	state.tls.undo = cipherUpdate
	if state.handleTLSFailures(f.owner); state.tls.undo == nil {
		t.Error("the rollback was dropped")
	}
}

// If the certificate is at fault, the listener can still be updated with the previous one.
func TestRejectedUpdate_DelaysCertificateOrStep(t *testing.T) {
	for name, tt := range map[string]struct {
		err               error // nil if Octavia accepts the update, and the listener then goes to ERROR
		blamesCertificate bool
	}{
		"rejected by HAProxy": {nil, true},
		"rejected by Octavia": {cloud.ErrInvalid, true},
		"quota exceeded":      {cloud.ErrQuota, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newSharedFixture()
			api := cloudtest.Client(t, cloudtest.New(simulator.Options{}), openstack.New, openstack.Options{})
			c := New(api, nil, nil, nil, nil, Options{Certificates: api})
			state, update := c.newServiceState(f.owner.Kube.Service), cipherUpdate
			for _, digest := range []string{"previous", "renewed"} {
				certificate := tree.Certificate{Name: owner.CertificateName(f.owner.Desired.Service), Owner: balancertest.Cluster.Tag(), Secret: "tls", Digest: digest}
				ref, err := c.options.Certificates.StoreCertificate(t.Context(), certificate, []byte(digest))
				if err != nil {
					t.Fatal(err)
				}
				update.Settings.DefaultTLSContainerRef = &ref
			}
			if all, err := state.memory.Certificates().Stored(t.Context(), balancertest.Cluster, true); len(all) != 2 {
				t.Fatalf("got certificates %v, %v, want two", all, err)
			}
			if tt.err == nil {
				f.old.Listeners[0].Provisioning, state.tls.unverified = tree.Failed, update
				state.handleTLSFailures(f.owner)
			} else {
				c.handleStepFailure(t.Context(), newReconcile(state, request{}), f.owner, update, tt.err)
			}
			certificateDelayed, stepDelayed := state.retries.Held("renewed") != nil, state.retries.StepHeld(update) != nil
			if certificateDelayed != tt.blamesCertificate || stepDelayed == tt.blamesCertificate {
				t.Errorf("%s: got certificate delayed: %t, step delayed: %t", name, certificateDelayed, stepDelayed)
			}
		})
	}
}
