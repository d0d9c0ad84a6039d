package verify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
)

// stepOf returns the current step of the snapshot check, or "".
func stepOf(checks []Check) string {
	if c := checks[len(checks)-2]; c.State == Running {
		return c.Detail
	}
	return ""
}

// failing has the driver fail for an object until it has some age.
func failing(object string, until time.Duration, code, message string) func(*snapshotter) {
	return func(s *snapshotter) {
		s.failure = func(name string, age time.Duration) error {
			if name != object || age > until {
				return nil
			}
			return driverErr(code, message)
		}
	}
}

func forbidding(verb, resource string) func(*snapshotter) {
	return func(s *snapshotter) {
		s.api.PrependReactor(verb, resource, func(action kubetesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", fmt.Errorf(`User "ann" cannot %s resource %q`, verb, resource))
		})
	}
}

func TestSnapshot_Passes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newSnapshotCluster(t)
		var steps []string
		v := c.verifier()
		v.Progress = func(checks []Check) {
			step, _, _ := strings.Cut(stepOf(checks), ":")
			steps = appendNew(steps, step)
		}
		report := c.run(t.Context(), v, snapshotOptions())
		c.want(report, Passed, "")
		want := "ok volume: written on n0, read on n1\nok snapshot: restored the first of two; all 3 MiB match\nok cleanup: nothing is left"
		if got := checksOf(report); !strings.HasSuffix(got, want) {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
		want = ", copy the class, write data, take the first snapshot, change the data, finish the first snapshot, take the second snapshot, " +
			"delete the second snapshot, restore the first snapshot, compare the restored data"
		if got := strings.Join(steps, ", "); got != want {
			t.Errorf("got the steps %s", got)
		}
		required := slices.DeleteFunc(c.pods, func(pod v1.Pod) bool { return pod.Spec.HostNetwork })
		if allowed := (&Options{Volume: true, SnapshotClass: "backup"}).podCountFor(2); int64(len(required)) != allowed {
			t.Errorf("got %d pods, and suggestions for quotas allow %d", len(required), allowed)
		}
	})
}

// skipZeros restores as Cinder does in one step: zeros do not overwrite the data of the first backup.
func skipZeros(s *snapshotter) {
	s.damage = func(data []byte) []byte {
		first := s.backups[s.snapshots()[0].Namespace+"-first"].data
		for at := 0; at < len(data); at += 1 << 20 {
			if block := data[at : at+1<<20]; slices.Max(block) == 0 {
				copy(block, first[at:])
			}
		}
		return data
	}
}

func TestSnapshot_Incremental(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*snapshotter)
		want   []string
	}{
		"exact":          {func(*snapshotter) {}, []string{"ok snapshot: restored both backups, one with zeroed blocks"}},
		"skipped zeros":  {skipZeros, []string{"failed snapshot", "at 2 MiB it has data that was written at another time", "/backups/*/restore"}},
		"erased base":    {func(s *snapshotter) { s.sharedImage = true }, []string{"failed snapshot", "at 0 MiB it has zeros"}},
		"an older probe": {func(s *snapshotter) { s.probeWithoutZeros = true }, []string{"failed snapshot", "cannot overwrite blocks with zeros", "--image IMAGE"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, s := newSnapshotCluster(t)
				for _, class := range s.classes() {
					class.Parameters["incremental"] = "true"
					s.store("volumesnapshotclasses", "VolumeSnapshotClass", &class)
				}
				test.change(s)
				report := c.run(t.Context(), c.verifier(), snapshotOptions())
				got := fmt.Sprint(checksOf(report), report.Findings, report.Warnings)
				for _, want := range append(test.want, "ok cleanup: nothing is left") {
					if !strings.Contains(got, want) {
						t.Errorf("got %s\nwant %q", got, want)
					}
				}
			})
		})
	}
}

func TestSnapshot_PassesDespite(t *testing.T) {
	for name, change := range map[string]func(*snapshotter){
		"a refusal that ends":                                        failing("second", 5*time.Second, "FailedPrecondition", "the volume is busy"),
		"timeouts of a long restore":                                 failing("restored", 2*time.Minute, "DeadlineExceeded", "context deadline exceeded"),
		"a probe without zeros, which only incremental backups need": func(s *snapshotter) { s.probeWithoutZeros = true },

		"a long outage": failing("second", 3*time.Minute, "Unavailable", "Cinder answers 503"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, s := newSnapshotCluster(t)
				change(s)
				c.want(c.run(t.Context(), c.verifier(), snapshotOptions()), Passed, "")
			})
		})
	}
}

func TestSnapshot_Failures(t *testing.T) {
	skip.Slow(t)
	const mib = 1 << 20
	for name, test := range map[string]struct {
		change   func(*snapshotter)
		reason   Reason
		evidence string
	}{
		"shifted blocks": {func(s *snapshotter) { s.damage = func(b []byte) []byte { copy(b[mib:], b[2*mib:]); return b } },
			RestoredDataDiffers, "1 of 3 blocks of VOLUME differ; at 2 MiB it has the data that was written at 3 MiB"},
		"later data":        {func(s *snapshotter) { s.lateCopy = true }, RestoredDataDiffers, "3 of 3 blocks of VOLUME differ; at 0 MiB it has data that was written at another time"},
		"erased by another": {func(s *snapshotter) { s.sharedImage = true }, RestoredDataDiffers, "at 0 MiB it has zeros"},
		"a damaged filesystem": {func(s *snapshotter) { s.unmountable = true },
			SnapshotUnusable, "compare the restored data: the restored volume could not be read: no result after 1m0s: journal superblock is corrupt"},
		"a failed backup": {failing("second", time.Hour, "FailedPrecondition", `backup "b" failed: RBD image already exists`),
			SnapshotUnusable, `take the second snapshot: backup "b" failed: RBD image already exists`},
		"a backup that fails later": {func(s *snapshotter) {
			s.failure = func(_ string, age time.Duration) error {
				if age < backupTime/2 {
					return nil
				}
				return driverErr("FailedPrecondition", "the pool is full")
			}
		}, SnapshotUnusable, "finish the first snapshot: the pool is full"},
		"a refused restore": {failing("restored", time.Hour, "ResourceExhausted", "the quota is full"), SnapshotUnusable, "restore the first snapshot: the quota is full"},
		"a timeout":         {failing("first", time.Hour, "Unavailable", "Cinder answers 503"), SnapshotUnusable, "take the first snapshot: not done after 5m0s: Cinder answers 503"},
		"no controller":     {func(s *snapshotter) { s.noController = true }, SnapshotUnusable, "take the first snapshot: the VolumeSnapshot got no status in 1m1s"},
		"no right to copy":  {forbidding("create", "volumesnapshotclasses"), RefusedByRights, `cannot create resource "volumesnapshotclasses"`},
		"no right to read":  {forbidding("get", "volumesnapshots"), RefusedByRights, `cannot get resource "volumesnapshots"`},
		"no right to take":  {forbidding("create", "volumesnapshots"), RefusedByRights, `cannot create resource "volumesnapshots"`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, s := newSnapshotCluster(t)
				test.change(s)
				report := c.run(t.Context(), c.verifier(), snapshotOptions())
				c.want(report, Failed, "snapshot: "+string(test.reason))
				got := strings.ReplaceAll(report.Findings[0].Evidence[0], s.path(report.Namespace, "restored"), "VOLUME")
				if !strings.HasSuffix(got, test.evidence) || len(report.Notes) > 0 {
					t.Errorf("got %q and the notes %q, want %q", got, report.Notes, test.evidence)
				}
			})
		})
	}
}

func TestSnapshot_SkippedWithoutVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newSnapshotCluster(t)
		c.noVolumes = true
		report := c.run(t.Context(), c.verifier(), snapshotOptions())
		if c.want(report, Failed, "volume: VolumeUnusable"); !strings.Contains(checksOf(report), "skipped snapshot: the volume does not work") {
			t.Errorf("got\n%s", checksOf(report))
		}
	})
}

func TestSnapshot_RefusesProbeWithoutSparseFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newSnapshotCluster(t)
		s.oldProbe = true
		report := c.run(t.Context(), c.verifier(), snapshotOptions())
		c.want(report, Failed, "snapshot: ImageUnusable")
		got := fmt.Sprint(checksOf(report), report.Findings)
		for _, want := range []string{"could not write data", "cannot write data with gaps", "--image IMAGE", "ok cleanup: nothing is left"} {
			if !strings.Contains(got, want) {
				t.Errorf("got %s\nwant %q", got, want)
			}
		}
	})
}

func TestSnapshot_NotDeleted(t *testing.T) {
	for want, change := range map[string]func(*snapshotter){
		"delete the second snapshot: not done after 5m0s: backup 7 is in error_deleting": func(s *snapshotter) { s.undeletable = true },
		"may not read or delete the VolumeSnapshot":                                      forbidding("delete", "volumesnapshots"),
	} {
		synctest.Test(t, func(t *testing.T) {
			c, s := newSnapshotCluster(t)
			change(s)
			report := c.run(t.Context(), c.verifier(), snapshotOptions())
			if report.Result != Failed || !strings.Contains(fmt.Sprint(report.Findings), want) || !strings.Contains(checksOf(report), "failed cleanup: not gone yet: the snapshots") {
				t.Errorf("got %s with %+v, want %q\n%s", report.Result, report.Findings, want, checksOf(report))
			}
		})
	}
}

func TestSnapshot_UnfinishedRestoreIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newSnapshotCluster(t)
		failing("restored", time.Hour, "Aborted", "volume 7 is still restoring-backup")(s)
		report := c.run(t.Context(), c.verifier(), snapshotOptions())
		c.want(report, Failed, "snapshot: SnapshotUnusable")
		if !strings.Contains(checksOf(report), "failed cleanup: Cinder may keep") || !strings.Contains(fmt.Sprint(report.Notes), "Look for pvc-") {
			t.Errorf("got %q\n%s", report.Notes, checksOf(report))
		}
	})
}

func TestSnapshot_ContentsNeedNoRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newSnapshotCluster(t)
		forbidding("list", "volumesnapshotcontents")(s)
		c.want(c.run(t.Context(), c.verifier(), snapshotOptions()), Passed, "")
	})
}

func TestSnapshot_RestoresWhereTheClassAllows(t *testing.T) {
	for mode, want := range map[storagev1.VolumeBindingMode]string{storagev1.VolumeBindingWaitForFirstConsumer: "[n1]", storagev1.VolumeBindingImmediate: "[n1 n0]"} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := newSnapshotCluster(t)
			kubetest.Update(t, c.StorageV1().StorageClasses(), "keep", func(class *storagev1.StorageClass) { class.VolumeBindingMode = &mode })
			c.want(c.run(t.Context(), c.verifier(), snapshotOptions()), Passed, "")
			terms := c.pods[len(c.pods)-1].Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
			if got := fmt.Sprint(lists.Map(terms, func(term v1.NodeSelectorTerm) string { return term.MatchFields[0].Values[0] })); got != want {
				t.Errorf("%s: got %s, want %s", mode, got, want)
			}
		})
	}
}

// cancelAt returns a context that ends some time after a step has begun.
func cancelAt(t *testing.T, v *Verifier, step string, after time.Duration) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	v.Progress = func(checks []Check) {
		if stepOf(checks) == step {
			time.AfterFunc(after, cancel)
		}
	}
	return ctx
}

func TestSnapshot_InterruptedAtEachStep(t *testing.T) {
	skip.Slow(t)
	for _, step := range []string{
		"write data", "take the first snapshot", "change the data", "finish the first snapshot", "take the second snapshot",
		"delete the second snapshot", "restore the first snapshot", "compare the restored data",
	} {
		for namespace, after := range map[string]time.Duration{"": time.Millisecond, team: 1100 * time.Millisecond} {
			t.Run(step+" in "+namespace, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, s := newSnapshotCluster(t)
					s.unmountable = true // so that the last step lasts
					v, o := c.verifier(), snapshotOptions()
					o.Namespace = namespace
					report := c.run(cancelAt(t, &v, step, after), v, o)
					if c.want(report, Incomplete, ""); !strings.HasSuffix(checksOf(report), "skipped snapshot: interrupted\nok cleanup: nothing is left") {
						t.Errorf("got\n%s", checksOf(report))
					}
				})
			})
		}
	}
}

func TestSnapshot_KilledRunIsRemoved(t *testing.T) {
	for _, namespace := range []string{"", team} {
		synctest.Test(t, func(t *testing.T) {
			c, s := newSnapshotCluster(t)
			v, o := c.verifier(), snapshotOptions()
			o.Namespace = namespace
			killed := cancelAt(t, &v, "restore the first snapshot", 5*time.Second)
			v.GiveUp = killed.Done()
			if c.run(killed, v, o); len(s.left()) != 4 {
				t.Fatalf("the killed run left %v, want a class, a snapshot, its backup and a restore", s.left())
			}
			o = options()
			o.Namespace = namespace
			c.want(c.run(t.Context(), c.verifier(), o), Passed, "")
		})
	}
}

func TestSnapshot_NoCallsUnlessAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newSnapshotCluster(t)
		if c.want(c.run(t.Context(), c.verifier(), everything()), Passed, ""); len(s.api.Actions()) > 0 {
			t.Errorf("got %v", s.api.Actions())
		}
	})
}

func withoutCRDs(s *snapshotter) {
	s.api.PrependReactor("*", "*", func(action kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewGenericServerResponse(404, action.GetVerb(), action.GetResource().GroupResource(), "", "", 0, true)
	})
}

func TestSnapshot_KilledRunNeedsNoSnapshotAPI(t *testing.T) {
	for _, change := range []func(*snapshotter){withoutCRDs, forbidding("*", "*")} {
		synctest.Test(t, func(t *testing.T) {
			c, s := newSnapshotCluster(t, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "underlay-verify-dead", Labels: map[string]string{managedByLabel: managerName}}})
			change(s)
			c.want(c.run(t.Context(), c.verifier(), options()), Passed, "")
		})
	}
}

func TestSnapshot_RefusesClass(t *testing.T) {
	for _, test := range []struct {
		class  string
		change func(*snapshotter)
		want   string
	}{
		{"typo", func(*snapshotter) {}, "found no VolumeSnapshotClass typo; the Cinder driver has backup"},
		{"typo", forbidding("list", "*"), "found no VolumeSnapshotClass typo"},
		{"manila", func(*snapshotter) {}, "VolumeSnapshotClass manila is not of the Cinder driver, but of nfs.manila.csi.openstack.org"},
		{"backup", withoutCRDs, "install the CRDs and the snapshot controller of external-snapshotter"},
		{"backup", forbidding("get", "*"), `cannot get resource "*"`},
	} {
		c, s := newSnapshotCluster(t)
		test.change(s)
		o := snapshotOptions()
		o.SnapshotClass = test.class
		_, err := c.verifier().Run(t.Context(), o)
		if err == nil || !strings.HasSuffix(err.Error(), test.want) || slices.ContainsFunc(c.Actions(), func(a kubetesting.Action) bool { return a.GetVerb() == "create" }) {
			t.Errorf("got %v, want %q, and nothing created", err, test.want)
		}
	}
}
