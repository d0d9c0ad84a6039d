package controller_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

const (
	allowInexact     = "cinder.csi.openstack.org/allow-inexact-restore"
	allowUnencrypted = "cinder.csi.openstack.org/allow-unencrypted-restore"
)

// consent makes an annotation the only one of the PVC.
func (p *process) consent(annotation string) {
	p.claims["shop/claim"] = map[string]string{annotation: "true"}
}

// refusedWithoutWrites checks that a request is refused and leaves nothing, and that Cinder accepts no write when it is
// repeated for two hours.
func (p *process) refusedWithoutWrites(request *csi.CreateVolumeRequest, code codes.Code, words ...string) {
	p.w.t.Helper()
	refused(p.w, p.CreateVolume, request, code, words...)
	p.w.cloud.ResetCalls()
	for range 24 {
		time.Sleep(5 * time.Minute)
		refused(p.w, p.CreateVolume, request, code, words...)
	}
	for _, call := range p.w.cloud.Calls() {
		if call.Service != "identity" && call.Method != http.MethodGet && call.Status < http.StatusBadRequest {
			p.w.t.Fatalf("a repeated request has caused %s %s", call.Method, call.Path)
		}
	}
	if left := p.w.named(request.GetName()); len(left) > 0 {
		p.w.t.Errorf("the refusal has left %+v", left)
	}
}

// withRiskyRestore runs a test in which the credential allows only a restore that brings overwritten data back.
func withRiskyRestore(t *testing.T, test func(w *testCloud, p *process, request *csi.CreateVolumeRequest)) {
	t.Helper()
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetCinderRelease(simulator.CinderBobcat)
		w.denyRestore()
		test(w, p, fromSnapshot("restored", 2, p.zeroedBackup(volume)))
	})
}

func TestRestoreRisk_EitherRemedyRestores(t *testing.T) {
	for want, follow := range map[string]func(*process){
		"data|":        func(p *process) { p.w.cloud.ClearFaults() },
		"data|deleted": func(p *process) { p.consent(allowInexact) },
	} {
		withRiskyRestore(t, func(w *testCloud, p *process, request *csi.CreateVolumeRequest) {
			p.claims["shop/claim"] = map[string]string{allowInexact: "false", allowUnencrypted: "true"}
			p.refusedWithoutWrites(request, codes.FailedPrecondition, restoreRule, "kubectl annotate pvc -n shop claim "+allowInexact+"=true")
			follow(p)
			got := w.cloud.ReadVolume(must(w, p.CreateVolume, request).GetVolume().GetVolumeId())
			if got != want || p.hasEvent("RestoredDataUncertain") != (want != "data|") {
				w.t.Errorf("restored %q, want %q; events: %q", got, want, p.events)
			}
		})
	}
}

// failingClaims is an API server that returns no PVC.
type failingClaims struct{ err error }

func (f failingClaims) Annotations(context.Context, controller.Claim) (map[string]string, error) {
	return nil, f.err
}

func TestRestoreRisk_ConsentCannotBeRead(t *testing.T) {
	withRiskyRestore(t, func(w *testCloud, _ *process, request *csi.CreateVolumeRequest) {
		reading := func(claims controller.Claims) *process {
			return w.start(func(o *controller.Options) { o.Claims, o.IgnoreAffinity = claims, true })
		}
		refused(w, reading(nil).CreateVolume, request, codes.FailedPrecondition, "allow the driver to get PVCs")
		refused(w, reading(failingClaims{cloud.ErrDenied}).CreateVolume, request, codes.FailedPrecondition, "allow the driver to get PVCs")
		refused(w, reading(failingClaims{cloud.ErrUnavailable}).CreateVolume, request, codes.Unavailable, "annotations of the PVC")
		anonymous := fromSnapshot("anonymous", 2, request.GetVolumeContentSource().GetSnapshot().GetSnapshotId())
		anonymous.Parameters = nil
		refused(w, reading(claims{}).CreateVolume, anonymous, codes.FailedPrecondition, "--extra-create-metadata")

		// Consent does not depend on --pvc-annotations.
		must(w, reading(claims{"shop/claim": {allowInexact: "true", "cinder.csi.openstack.org/affinity": "none such"}}).CreateVolume, request)
	})
}

// A vendor's backup driver can look like that of Ceph, and keep each backup.
func TestRestoreRisk_OverwrittenBackupWithConsent(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		request := fromSnapshot("restored", 1, p.erasedBackup(volume))
		p.oldBackup("wednesday", volume, false)
		p.refusedWithoutWrites(request, codes.FailedPrecondition, "overwrote", allowInexact)
		p.consent(allowInexact)
		must(w, p.CreateVolume, request)
		p.wantEvent("RestoredDataUncertain", "overwrote")
	})
}

func TestRestoreRisk_LaterBackupNeverStarted(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.oldBackup("monday", volume, false)
		w.cloud.SetBackupService(false)
		if reason := p.storedBackup(p.oldBackup("tuesday", volume, false)).FailReason; !strings.HasPrefix(reason, "Service not found") {
			w.t.Fatalf("the later backup has the reason %q", reason)
		}
		w.cloud.SetBackupService(true)
		p.wantRestored(monday, "monday")
	})
}
