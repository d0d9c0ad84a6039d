package verdict

import (
	"fmt"
	"slices"
	"time"

	"underlay/internal/advice"
)

// Remedy tells the user how to resolve a state that blocks an RPC. The zero value means that there is no advice.
type Remedy struct {
	Kind RemedyKind
	// GracePeriod is how long the state may still end by itself. The user sees the remedy only after
	// it has passed. It is 0 for a state that never ends by itself.
	GracePeriod time.Duration
	// Since is when the state began, if the cloud shows that.
	Since time.Time
	// Held is true if the volume cannot be released from a server. The event then has the reason VolumeHeld.
	Held bool
	// Text is the part of the advice that is always shown: the cause, and commands that only read or add access, in
	// backquotes. It must not change while the state lasts.
	Text string
	// repairs follow Text.
	repairs []repair
}

// RemedyKind identifies the causes that change what the driver does next.
type RemedyKind int

// The kinds. All other remedies have the zero value.
const (
	// KindCinderFails is the kind of CinderFails.
	KindCinderFails RemedyKind = iota + 1
	// KindNoBackupService is the kind of NoBackupService.
	KindNoBackupService
)

func (r Remedy) withKind(kind RemedyKind) Remedy {
	r.Kind = kind
	return r
}

// repair is a part of a remedy that can interrupt something.
type repair struct {
	advice.Repair
	// onlyStuckObject is true if the repair changes only the record or the status that is stuck, and so affects no Pod.
	onlyStuckObject bool
}

// Impact is what is known to wait for a blocked RPC.
type Impact int

// The impacts.
const (
	// BlocksRequest means that only the request is known to wait, such as a resize, a snapshot or a deletion.
	BlocksRequest Impact = iota
	// BlocksWorkload means that a Pod cannot start, or that a PVC stays Pending.
	BlocksWorkload
)

// target returns what is known about the object that the repair would mend, once the grace period has passed. The
// driver does not report the states that it repairs itself.
func (r repair) target(impact Impact) advice.Target {
	return advice.Target{Fails: r.onlyStuckObject || impact == BlocksWorkload}
}

// Advice returns the whole advice for an RPC that is still blocked after the grace period.
func (r Remedy) Advice(impact Impact) string {
	all := r.Text
	for _, one := range r.repairs {
		all += "; " + one.Clause(one.target(impact))
	}
	return all
}

// Key identifies the state that the remedy is for. It does not change while that state lasts.
func (r Remedy) Key() string { return r.Advice(BlocksWorkload) }

// DependsOnImpact reports whether a part of the advice is shown only if a workload is blocked.
func (r Remedy) DependsOnImpact() bool {
	return slices.ContainsFunc(r.repairs, func(one repair) bool { return !one.onlyStuckObject })
}

// WithRepair returns the remedy with a repair that can affect Pods, data or other users.
func (r Remedy) WithRepair(added advice.Repair) Remedy {
	r.repairs = slices.Concat(r.repairs, []repair{{Repair: added}})
	return r
}

// withRecordRepair returns the remedy with a repair that changes only the record or the status that is stuck.
func (r Remedy) withRecordRepair(added advice.Repair) Remedy {
	r.repairs = slices.Concat(r.repairs, []repair{{Repair: added, onlyStuckObject: true}})
	return r
}

// The grace periods of remedies.
const (
	// disagreementGrace is for a disagreement between Nova and Cinder, which normally update their records within
	// seconds of each other.
	disagreementGrace = 2 * time.Minute
	// retryGrace is for an operation that fails. The sidecar has retried it several times within this period.
	retryGrace = 5 * time.Minute
	// operationGrace is for an operation in progress that copies no data. It is longer than the six minutes after which
	// Kubernetes detaches a volume by force.
	operationGrace = 10 * time.Minute
)

// copyGrace returns the grace period for an operation that may copy or wipe all data of a volume, assuming 17 MB/s.
func copyGrace(sizeGiB int64) time.Duration {
	return 2*operationGrace + time.Duration(sizeGiB)*time.Minute
}

func remedy(grace time.Duration, format string, args ...any) Remedy {
	return Remedy{GracePeriod: grace, Text: fmt.Sprintf(format, args...)}
}

func (r Remedy) since(t time.Time) Remedy {
	r.Since = t
	return r
}

func (r Remedy) held() Remedy {
	r.Held = true
	return r
}
