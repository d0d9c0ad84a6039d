package controller_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// historyResult is what a history did, and which properties it violated.
type historyResult struct{ trace, violations []string }

// historyRun is a cluster that goes through a history. Each request has its own goroutine, which holds mu except while
// it sleeps or calls the driver.
type historyRun struct {
	historySetup
	historyResult
	w     *testCloud
	began time.Time

	mu     sync.Mutex
	driver *mortalDriver
	// processes are all that the driver has had, with their events.
	processes []*process
	claims    []*modelClaim
	snapshots []*modelSnapshot
	// requests describes the goroutines that have not ended.
	requests []string
	// cinderFailures counts the failures of Cinder's work that were arranged.
	cinderFailures int
	// wasReset is true once the administrator has changed the status of a volume.
	wasReset bool
	// outage is true while there is no backup service.
	outage bool
	// ended makes all goroutines return.
	ended bool
}

func (h history) run(t *testing.T) (result historyResult) {
	inBubble(t, func(t *testing.T) {
		r := &historyRun{historySetup: h.setup, w: newCloud(t, 2, h.setup.cloudOptions), began: time.Now()}
		if !r.yoga {
			r.w.cloud.SetCinderRelease(r.release)
		}
		r.w.cloud.SetFileVolumes(r.fileVolumes)
		r.w.cloud.SetCeph(r.ceph)
		r.w.cloud.SetLinkedClones(r.linkedClones)
		r.w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "fast", Encrypted: r.encrypted})
		r.w.cloud.SetVolumePace(simulator.VolumePace{
			Create: 2 * time.Second, Delete: time.Second, Extend: time.Second, Attach: 2 * time.Second, Detach: 2 * time.Second,
			Snapshot: time.Second, Backup: time.Duration(r.backupSeconds) * time.Second,
		})
		r.mu.Lock()
		defer r.mu.Unlock()
		r.startDriver()
		r.createEmpty(historyStep{})
		r.awaitRequests("")
		r.play(h.before)
		r.w.cloud.SetVolumeQuota("", "volumes", r.volumeQuota)
		r.play(h.steps)
		r.checkData()
		r.checkLeaks()
		r.ended, result = true, r.historyResult
		r.driver.kill()
	})
	return result
}

func (s historySetup) cloudOptions(o *simulator.Options) {
	if s.yoga {
		o.MaxVolumeMicroversion = "3.68"
	}
	if s.twoZones {
		o.VolumeZones = []string{"nova", offSiteZone}
	}
}

func (r *historyRun) play(steps []historyStep) {
	for _, step := range steps {
		step.action(r, step)
		r.sleep(step.pause)
	}
}

// checkData ends all faults and limits, and then reads every volume and restores every snapshot that is ready.
func (r *historyRun) checkData() {
	r.w.cloud.ClearFaults()
	r.driver.connection.killAfter(0)
	if !r.awaitRequests("delete") { // a deletion may wait for that of another object
		return
	}
	r.logf("no more faults, quota or access rules")
	r.w.cloud.SetVolumeQuota("", "volumes", -1)
	if r.volumeQuota = -1; r.oldRules {
		r.oldRules = false
		r.driver.kill()
	}
	for _, c := range r.boundClaims() {
		r.checkUnchanged(c)
	}
	for _, s := range r.readySnapshots() {
		for range r.cinderFailures + 1 { // arranged failures may still be waiting
			c := r.provisionFrom(s, 0)
			if !r.awaitRequests("delete") {
				return
			}
			if c.id != "" || s.damaged {
				break
			}
		}
		if c := r.claims[len(r.claims)-1]; !s.damaged && c.id == "" {
			r.violate("%s is ready, and cannot be restored", s.name)
		}
	}
}

// checkLeaks deletes everything.
func (r *historyRun) checkLeaks() {
	if len(r.violations) > 0 {
		return
	}
	for range r.snapshots {
		r.deleteSnapshot(historyStep{})
	}
	for range r.claims {
		r.deleteClaim(historyStep{})
	}
	if !r.awaitRequests("") {
		return
	}
	r.sleep(time.Minute)
	if left := r.w.left(); len(left) > 0 {
		r.violate("left in the project: %s", strings.Join(left, ", "))
	}
}

// awaitRequests waits until all requests have ended, except those that begin with a word. It reports whether they did.
func (r *historyRun) awaitRequests(except string) bool {
	var open []string
	for range 3600 {
		open = slices.DeleteFunc(slices.Clone(r.requests), func(request string) bool { return strings.HasPrefix(request, except+" ") })
		if len(open) == 0 {
			return true
		}
		r.sleep(time.Second)
	}
	r.violate("not finished after an hour: %s", strings.Join(open, ", "))
	return false
}

// request runs the work of a sidecar in its own goroutine.
func (r *historyRun) request(what string, work func()) {
	r.logf("%s", what)
	r.requests = append(r.requests, what)
	go func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		work()
		at := slices.Index(r.requests, what)
		r.requests = slices.Delete(r.requests, at, at+1)
	}()
}

func (r *historyRun) sleep(d time.Duration) {
	r.mu.Unlock()
	defer r.mu.Lock()
	time.Sleep(d)
}

// await waits for a condition, as a finalizer does.
func (r *historyRun) await(condition func() bool) {
	for !r.ended && !condition() {
		r.sleep(time.Second)
	}
}

func (r *historyRun) logf(format string, args ...any) {
	r.trace = append(r.trace, fmt.Sprintf("%7.1fs ", time.Since(r.began).Seconds())+fmt.Sprintf(format, args...))
}

func (r *historyRun) violate(format string, args ...any) {
	r.logf("VIOLATION: "+format, args...)
	r.violations = append(r.violations, fmt.Sprintf(format, args...))
}

// sidecarCall repeats an RPC with the backoff of the sidecars, until it succeeds or has had more final errors than
// finalRetries. With a negative number it is repeated after every error.
func sidecarCall[Q, A any](r *historyRun, what string, finalRetries int, rpc func(*controller.Service, context.Context, Q) (A, error), request Q) (answer A, err error) {
	var logged codes.Code
	for backoff := time.Second; !r.ended; backoff = min(2*backoff, 30*time.Second) {
		if r.driver.ctx.Err() != nil {
			r.logf("the driver restarts")
			r.startDriver()
		}
		driver := r.driver
		ctx, cancel := context.WithTimeout(driver.ctx, time.Duration(r.timeoutSeconds)*time.Second)
		r.mu.Unlock()
		answer, err = rpc(driver.Service, ctx, request)
		r.mu.Lock()
		cancel()
		r.checkSingleWriter()
		if driver.ctx.Err() != nil {
			err = status.Error(codes.Unavailable, "the driver was killed")
		}
		if err == nil {
			return answer, nil
		}
		if status.Code(err) != logged {
			logged = status.Code(err)
			r.logf("  %s: %s: %s", what, logged, status.Convert(err).Message())
		}
		if !isRetriable(status.Code(err)) {
			if finalRetries == 0 {
				return answer, err
			}
			finalRetries--
		}
		r.sleep(backoff)
	}
	return answer, context.Canceled
}

func (r *historyRun) checkSingleWriter() {
	servers := map[string]string{}
	for _, a := range r.w.cloud.Attachments() {
		if other := servers[a.VolumeID]; other != "" && other != a.ServerID {
			r.violate("volume %s is attached to %s and %s", a.VolumeID, other, a.ServerID)
		}
		servers[a.VolumeID] = a.ServerID
	}
}

// checkRefusal records a violation unless the history gives a reason for a final error, and the error names the
// quota.
func (r *historyRun) checkRefusal(what string, err error) {
	message := status.Convert(err).Message()
	switch {
	case r.ended, r.cinderFailures > 0:
	case r.volumeQuota >= 0 && strings.Contains(message, "quota"):
	default:
		r.violate("%s failed without a reason: %v", what, err)
	}
}

// mortalDriver is a process of the driver whose RPCs all end when it is killed.
type mortalDriver struct {
	*process
	ctx  context.Context
	kill context.CancelFunc
}

// RoundTrip implements http.RoundTripper.
func (d *mortalDriver) RoundTrip(request *http.Request) (*http.Response, error) {
	if d.ctx.Err() != nil {
		return nil, errKilled
	}
	response, err := d.connection.RoundTrip(request)
	if d.connection.dead() {
		d.kill()
	}
	return response, err
}

// killAfter cuts the connection after so many more calls; 0 cancels that.
func (c *connection) killAfter(calls int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.lastCall > 0 && c.calls >= c.lastCall:
	case calls == 0:
		c.lastCall = 0
	default:
		c.lastCall = c.calls + calls
	}
}

func (r *historyRun) startDriver() {
	d := &mortalDriver{process: &process{w: r.w, connection: &connection{next: r.w.cloud.Transport()}}}
	d.ctx, d.kill = context.WithCancel(r.w.t.Context())
	login := cloudtest.Config(r.w.t, r.w.cloud).Global
	if r.oldRules {
		credential := r.w.cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{AccessRules: rulesWithoutRestore()})
		login = config.Global{AuthURL: login.AuthURL, Region: login.Region, ApplicationCredentialID: credential.ID, ApplicationCredentialSecret: credential.Secret}
	}
	on, err := session.New(login, session.Options{Transport: d, RequestsPerSecond: 1000, Burst: 1000})
	if err != nil {
		r.w.t.Fatal(err)
	}
	d.client = storage.New(on, storage.Options{})
	if d.Service, err = controller.New(map[string]controller.Cloud{"own": d.client}, "own", cluster, d.process, controller.Options{Topology: true, Claims: r}); err != nil {
		r.w.t.Fatal(err)
	}
	r.driver, r.processes = d, append(r.processes, d.process)
}

// rulesWithoutRestore returns the access rules of release 0.5.0, except those for groups.
func rulesWithoutRestore() []simulator.AccessRule {
	var rules []simulator.AccessRule
	add := func(service, method, paths string) {
		for path := range strings.FieldsSeq(paths) {
			rules = append(rules, simulator.AccessRule{Service: service, Method: method, Path: "/**" + path})
		}
	}
	for _, service := range []string{"block-storage", "volumev3"} {
		add(service, http.MethodGet, "v3/ /volumes /volumes/* /types /attachments /snapshots/* /backups/* /limits /messages /os-availability-zone")
		add(service, http.MethodPost, "/volumes /volumes/*/action /volumes/*/metadata /snapshots /backups")
		add(service, http.MethodDelete, "/volumes/* /attachments/* /snapshots/* /backups/*")
	}
	add("compute", http.MethodGet, "v2.1/servers/* v2.1/servers/*/os-volume_attachments")
	add("compute", http.MethodPost, "v2.1/servers/*/os-volume_attachments")
	add("compute", http.MethodDelete, "v2.1/servers/*/os-volume_attachments/*")
	return rules
}

// crash kills the driver after one of its next calls, before it gets the response.
func (r *historyRun) crash(step historyStep) {
	calls := 1 + step.variant%25
	r.logf("the driver will be killed after %d calls", calls)
	r.driver.connection.killAfter(calls)
}

// failCall makes one of the next calls fail, or loses its response.
func (r *historyRun) failCall(step historyStep) {
	kinds := []simulator.FaultKind{simulator.FailBefore, simulator.FailAfter, simulator.DropBefore, simulator.DropAfter, simulator.HangAfter}
	faults := []simulator.Fault{
		{Match: "GET *", Nth: 1 + step.target%20},
		{Match: "POST *", Nth: 1 + step.target%4},
		{Match: "POST /backups*", Nth: 1},
		{Match: "DELETE *", Nth: 1 + step.target%3},
	}
	fault := faults[step.variant%len(faults)]
	fault.Kind = kinds[step.variant%len(kinds)]
	r.logf("%s of call %d of %q", fault.Kind, fault.Nth, fault.Match)
	r.w.cloud.AddFault(fault)
}

// failWork makes Cinder's next work of a kind fail. Failures that only an administrator can clear are left out.
func (r *historyRun) failWork(step historyStep) {
	kinds := []simulator.VolumeWork{
		simulator.CreateVolume, simulator.CreateSnapshot, simulator.CreateBackup, simulator.CreateBackup, simulator.RestoreBackup,
		simulator.AttachVolume, simulator.DetachVolume,
	}
	kind := kinds[step.variant%len(kinds)]
	r.logf("the next %s will fail in Cinder", kind)
	r.w.cloud.FailNextVolumeWork(kind, "the backend has failed")
	r.cinderFailures++
}
