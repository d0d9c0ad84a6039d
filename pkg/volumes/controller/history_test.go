package controller_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

var (
	historyCount = flag.Uint64("histories", 50, "how many histories TestHistories runs")
	firstSeed    = flag.Uint64("first-seed", 1, "the seed of the first history")
)

// TestHistories runs random histories of a cluster against the driver, and checks that
//
//   - a snapshot, backup or clone has the data of its source at the time when it was requested, whatever is deleted;
//   - a restored volume has other data only if the user has consented, and consent is needed only if the set-up gives a reason;
//   - a backup of an earlier release restores its own data or is refused;
//   - an incremental backup is based on one in its own zone;
//   - an outage of the backup service leaves at most one volume that cannot be detached;
//   - no volume is attached to two servers;
//   - every request ends, and fails only if Cinder, a quota or an access rule gives a reason;
//   - nothing temporary outlives a finished backup, and the project is empty after everything was deleted.
//
// The first history that fails is reduced to the steps that matter.
func TestHistories(t *testing.T) {
	skip.Slow(t)
	for seed := *firstSeed; seed < *firstSeed+*historyCount; seed++ {
		first := !t.Failed()
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			h := newHistory(seed)
			result := h.run(t)
			if len(result.violations) == 0 {
				t.Logf("%+v\n%s", h.setup, strings.Join(result.trace, "\n"))
				return
			}
			if first {
				result = h.reduce(t, result)
			}
			t.Errorf("%s\n\n%+v\n%s\n\nRepeat it with -first-seed %d -histories 1",
				strings.Join(result.violations, "\n"), h.setup, strings.Join(result.trace, "\n"), seed)
		})
	}
}

// history is what happens to a cluster. It begins with one PVC.
type history struct {
	setup historySetup
	// before are steps of an earlier release, which backs up straight from snapshots.
	before []historyStep
	steps  []historyStep
}

// historySetup has what stays the same during a history.
type historySetup struct {
	release simulator.CinderRelease
	// yoga limits the API of CinderZed to that of the release before it.
	yoga                                       bool
	ceph, encrypted, linkedClones, fileVolumes bool
	// sparseRestore is the parameter of the StorageClass.
	sparseRestore bool
	// twoZones is true if some VolumeSnapshotClasses store their backups in a second zone.
	twoZones bool
	// volumeQuota is the number of volumes that the project may have, or -1.
	volumeQuota int
	// oldRules is true if the credential has the access rules of release 0.5.0.
	oldRules bool
	// finalRetries is how often a sidecar repeats a creation after a final error.
	finalRetries int
	// timeoutSeconds is that of the sidecars. backupSeconds is how long a backup or restore takes.
	timeoutSeconds, backupSeconds int
}

// historyStep starts something, and does not wait for its end.
type historyStep struct {
	action historyAction
	// target selects the object among those that the action can use. variant selects the rest.
	target, variant int
	// pause is the time until the next step.
	pause time.Duration
}

// historyAction is what a step does.
type historyAction func(*historyRun, historyStep)

// weightedAction is an action with its share of the steps.
type weightedAction struct {
	action historyAction
	weight int
}

var (
	userActions = []weightedAction{
		{(*historyRun).createEmpty, 1},
		{(*historyRun).write, 3},
		{(*historyRun).takeSnapshot, 2},
		{(*historyRun).takeFullBackup, 4},
		{(*historyRun).takeIncrementalBackup, 5},
		{(*historyRun).restore, 4},
		{(*historyRun).restoreTwice, 1},
		{(*historyRun).clone, 1},
		{(*historyRun).expand, 2},
		{(*historyRun).attach, 3},
		{(*historyRun).detach, 1},
		{(*historyRun).deleteSnapshot, 4},
		{(*historyRun).deleteClaim, 2},
	}
	interruptions  = []weightedAction{{(*historyRun).crash, 6}, {(*historyRun).failCall, 6}}
	cinderFailures = []weightedAction{{(*historyRun).failWork, 4}}
	incidents      = []weightedAction{{(*historyRun).restartBackupService, 4}, {(*historyRun).resetStatus, 3}, {(*historyRun).backUpDuringOutage, 2}}
	oldActions     = []weightedAction{{(*historyRun).takeOldBackup, 3}, {(*historyRun).deleteOldBackup, 1}}
)

func newHistory(seed uint64) history {
	random := rand.New(rand.NewPCG(seed, 0))
	h := history{setup: historySetup{
		ceph:           seed%2 == 1,
		volumeQuota:    oneOf(random, -1, -1, -1, -1, -1, 1, 2, 4),
		oldRules:       oneOf(random, false, false, false, true),
		finalRetries:   oneOf(random, 0, 0, 2),
		timeoutSeconds: oneOf(random, 15, 180),
		backupSeconds:  oneOf(random, 4, 10, 40),
	}}
	h.before = randomSteps(random, oldActions, oneOf(random, 0, 0, 0, 1, 3, 6))
	faults := oneOf(random, nil, interruptions, slices.Concat(interruptions, cinderFailures), incidents, slices.Concat(interruptions, incidents))
	h.steps = randomSteps(random, slices.Concat(userActions, faults), 15+random.IntN(20))
	h.setup.encrypted, h.setup.linkedClones = random.IntN(4) == 0, random.IntN(6) == 0
	h.setup.release = oneOf(random, simulator.CinderEpoxy, simulator.CinderEpoxy, simulator.CinderBobcat, simulator.CinderZed, simulator.CinderZed, simulator.CinderTrain)
	h.setup.yoga = h.setup.release == simulator.CinderZed && random.IntN(2) == 0
	h.setup.fileVolumes, h.setup.sparseRestore, h.setup.twoZones = random.IntN(4) == 0, random.IntN(4) == 0, random.IntN(3) == 0
	return h
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func randomSteps(random *rand.Rand, from []weightedAction, count int) []historyStep {
	var actions []historyAction
	for _, a := range from {
		actions = append(actions, slices.Repeat([]historyAction{a.action}, a.weight)...)
	}
	steps := make([]historyStep, count)
	for i := range steps {
		longest := oneOf(random, time.Second, 10*time.Second, time.Minute)
		steps[i] = historyStep{
			action: oneOf(random, actions...), target: random.IntN(1000), variant: random.IntN(1000),
			pause: time.Duration(random.Int64N(int64(longest))),
		}
	}
	return steps
}

// reduce removes steps one by one, as long as the history still fails.
func (h history) reduce(t *testing.T, result historyResult) historyResult {
	for range 2 {
		for _, steps := range []*[]historyStep{&h.steps, &h.before} {
			for i := len(*steps) - 1; i >= 0; i-- {
				all := *steps
				*steps = slices.Delete(slices.Clone(all), i, i+1)
				if shorter := h.run(t); len(shorter.violations) > 0 {
					result = shorter
				} else {
					*steps = all
				}
			}
		}
	}
	return result
}
