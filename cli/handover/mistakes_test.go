package handover_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// wantKeptAddress checks that the project has a floating IP, which no cluster will release.
func (fx *fixture) wantKeptAddress(address string) {
	fx.Helper()
	if !slices.ContainsFunc(fx.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool {
		return f.Address == address && strings.HasPrefix(f.Description, owner.KeptPrefix)
	}) {
		fx.Errorf("%s is not kept: got %+v", address, fx.cloud.FloatingIPs())
	}
}

func (c *cluster) dropClaim(name string) {
	c.check(c.kube.CoreV1().PersistentVolumeClaims("shop").Delete(c.Context(), name, metav1.DeleteOptions{}))
}

// retainAndRelease deletes a claim, and keeps its PersistentVolume.
func (c *cluster) retainAndRelease(name string) *v1.PersistentVolume {
	_, pv := c.claimed(name)
	c.dropClaim(name)
	kubetest.Update(c.T, c.kube.CoreV1().PersistentVolumes(), pv.Name, func(pv *v1.PersistentVolume) {
		pv.Spec.PersistentVolumeReclaimPolicy, pv.Status.Phase = v1.PersistentVolumeReclaimRetain, v1.VolumeReleased
	})
	return pv
}

func TestContexts_Swapped(t *testing.T) {
	for _, shared := range []bool{false, true} {
		withWeb(t, "green", func(w *fixture, production string) {
			young := w.newCluster("red")
			young.start()
			defer young.stop()
			young.serve("web", 80)
			if shared {
				w.old.serve("guest", 81, "load-balancer-id", w.old.balancerID("web"))
				young.serve("guest", 81, "load-balancer-id", young.balancerID("web"))
			}
			if o := w.run(command{from: w.old, to: young, dry: true}); strings.Contains(o.String(), "swapped") {
				w.Errorf("in the right direction: %s", o)
			}
			w.move(command{from: young, to: w.old}, "is older", "swapped", production)
			pass(3 * time.Minute)
			w.wantKeptAddress(production)
			if shared {
				w.old.forget("guest")
			}
			w.old.edit("web", func(s *v1.Service) { s.Annotations[spec.Prefix+"load-balancer-ip"] = production })
			pass(time.Minute)
			w.old.wantServed("web", production)
		})
	}
}

func TestReplacedAddress_OutlivesEverything(t *testing.T) {
	skip.Slow(t)
	for writes := range 7 {
		withWeb(t, "green", func(w *fixture, address string) {
			w.next.serve("web", 80, "keep-floatingip", "true")
			replaced := w.next.address("web")
			w.run(command{from: w.old, killAfter: writes})
			pass(2 * time.Minute)
			w.move(command{from: w.old})
			w.next.forget("web")
			w.next.serve("web", 80) // of two kept addresses it gets the one that served
			w.next.wantServed("web", address)
			w.next.stop()
			w.next.cleanUp()
			w.wantKeptAddress(replaced)
		})
	}
}

func TestReplacedAddress_StillServesItsOwner(t *testing.T) {
	withWeb(t, "green", func(w *fixture, _ string) {
		w.next.serve("api", 81)
		w.next.serve("web", 80, "load-balancer-id", w.next.balancerID("api"))
		address := w.next.address("api")
		w.move(command{from: w.old}, address)
		if slices.ContainsFunc(w.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool { return strings.Contains(f.Description, "(replaced)") }) {
			w.Errorf("an address in use is marked as replaced: %+v", w.cloud.FloatingIPs())
		}
		w.cloud.DeleteLoadBalancer(w.next.balancerID("api"))
		pass(3 * time.Minute)
		w.next.wantServed("api", address)
	})
}

func TestReplacedAddress_ByAnIdleOne(t *testing.T) {
	for _, shared := range []bool{false, true} {
		withWeb(t, "green", func(w *fixture, address string) {
			w.old.lose()
			w.cloud.DeleteLoadBalancer(w.old.balancerID("web"))
			w.next.serve("web", 80)
			replaced := w.next.address("web")
			if shared {
				w.next.serve("guest", 81, "load-balancer-id", w.next.balancerID("web"))
				w.move(from(w.old.uid), "serves nothing yet")
				address, replaced = replaced, address
			} else {
				w.move(from(w.old.uid))
			}
			pass(2 * time.Minute)
			w.next.wantServed("web", address)
			w.wantKeptAddress(replaced)
		})
	}
}

func TestAddress_StaysKeptWithoutTheAnnotation(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		w.old.edit("web", func(s *v1.Service) { s.Annotations[spec.Prefix+"keep-floatingip"] = "true" })
		w.next.serve("web", 80)
		w.move(command{from: w.old})
		w.next.forget("web")
		w.wantKeptAddress(address)
	})
}

// The description is all that shows keep-floatingip=true in the old cluster's cloud.conf.
func TestAddress_StaysKeptByOldDefault(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		w.old.edit("web", func(s *v1.Service) { s.Annotations[spec.Prefix+"keep-floatingip"] = "true" })
		pass(time.Minute)
		w.old.stop()
		w.old.edit("web", func(s *v1.Service) { delete(s.Annotations, spec.Prefix+"keep-floatingip") })
		w.next.serve("web", 80)
		w.move(command{from: w.old})
		w.next.forget("web")
		w.wantKeptAddress(address)
	})
}

func TestAddress_StaysKeptAfterLosingTheCluster(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		w.old.edit("web", func(s *v1.Service) { s.Annotations[spec.Prefix+"keep-floatingip"] = "true" })
		pass(time.Minute)
		w.old.lose()
		w.next.serve("web", 80)
		w.move(from(w.old.uid))
		w.next.forget("web")
		w.wantKeptAddress(address)
	})
}

// Until the new cluster has the Service, only the description shows that the old one requested its address.
func TestAddress_KeepRequestMovesWithIt(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		w.old.edit("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = address })
		pass(time.Minute)
		w.move(w.only(command{from: w.old}, "service/web"))
		if got := w.cloud.FloatingIPs()[0].Description; !owner.HasKeepRequest(got) || owner.DescribedCluster(got) != w.next.uid {
			w.Errorf("got %q", got)
		}
	})
}

func TestWrongRow_OfALivingCluster(t *testing.T) {
	withWeb(t, "blue", func(w *fixture, address string) {
		w.next.serve("web", 80)
		c := from(w.old.uid)
		c.dry = true
		w.wantWords(w.run(c), "may not be lost")
		dead := w.newCluster("blue")
		dead.start()
		dead.serve("web", 80)
		dead.lose()
		c.dry, c.Revoked = false, true
		w.refuse(c, dead.uid, "name service/shop/web")
		w.move(from(dead.uid))
		w.old.wantServed("web", address)
	})
}

func TestNeighbour_KeepsItsLoadBalancer(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.unmarked("kube_service_blue_shop_web", "0_kube_service_blue_shop_web", "team") // w.old is the neighbour
		meant := w.newCluster("blue")
		meant.start()
		meant.serve("api", 80)
		w.next.start()
		w.next.serve("web", 80)
		c := from("blue")
		c.from, c.Revoked = meant, true
		w.refuse(c, "node of neither cluster")
		meant.lose()
		c.from, c.From = nil, []string{"blue", meant.uid}
		w.refuse(c, "name service/shop/web")
		w.move(w.only(c, "service/web"))
	})
}

func TestNeighbour_KeepsItsVolumes(t *testing.T) {
	for name, sign := range map[string]func(*fixture, *cluster){
		"an attached volume": func(w *fixture, c *cluster) { w.cloud.AttachVolumeOutOfBand(c.servers[0].ID, c.provision("busy", xfs)) },
		"a load balancer":    func(_ *fixture, c *cluster) { c.start(); c.serve("web", 80); c.stop() },
	} {
		t.Run(name, func(t *testing.T) {
			withData(t, func(w *fixture, _ string) {
				w.old.lose()
				neighbour := w.newCluster("blue")
				idle := neighbour.provision("idle", xfs)
				sign(w, neighbour)
				w.refuse(from("blue"), "Names are not unique")
				c := from("blue", w.old.uid)
				for _, c.Revoked = range []bool{false, true} {
					w.refuse(c, "Names are not unique", "name volume/"+idle)
				}
				w.move(w.only(c, "pvc/data"), "Names are not unique")
			})
		})
	}
}

func TestPolicy_RetainInDoubt(t *testing.T) {
	for want, prepare := range map[string]func(*fixture) command{
		"class fast is a guess": func(*fixture) command { return from("blue") },
		"old reclaim policy is unknown": func(w *fixture) command {
			kubetest.Create(w.T, w.next.kube.CoreV1().PersistentVolumeClaims("shop"), claim("data", "1Gi", v1.ReadWriteOncePod))
			return from("blue")
		},
		"class safe, policy Retain": func(w *fixture) command {
			kubetest.Create(w.T, w.next.kube.StorageV1().StorageClasses(), &storagev1.StorageClass{
				ObjectMeta: metav1.ObjectMeta{Name: "safe"}, Provisioner: block.DriverName, ReclaimPolicy: new(v1.PersistentVolumeReclaimRetain),
			})
			c := command{from: w.old}
			c.StorageClass = "safe"
			return c
		},
	} {
		withData(t, func(w *fixture, _ string) {
			w.move(prepare(w), want)
			if _, pv := w.next.claimed("data"); pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimRetain {
				w.Errorf("%s: got the policy %s", want, pv.Spec.PersistentVolumeReclaimPolicy)
			}
		})
	}
}

func TestVolume_ClaimDeletedAfterTheMove(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		w.move(from("blue"))
		pv := w.next.retainAndRelease("data")
		w.refuse(from("blue"), "PVC here was deleted")
		w.next.provision("data", xfs)
		w.refuse(from("blue"), `refused: "its PVC here was deleted`, "(cost: ", `Retain\"}}' && kubectl delete pv `+pv.Name)
		w.check(w.next.kube.CoreV1().PersistentVolumes().Delete(w.Context(), pv.Name, metav1.DeleteOptions{}))
		w.next.retainAndRelease("data")
		w.move(from("blue"))
		w.wantData(volume)
	})
}

func TestAdvice_RetainsFirst(t *testing.T) {
	withData(t, func(w *fixture, _ string) {
		w.next.provision("data", xfs)
		c := command{from: w.old}
		c.NewKubectl.Context, c.OldKubectl.Kubeconfig = "new", "old.yaml"
		w.refuse(c, "to repair it manually, save its data if you need it, and delete PVC", "#if-the-new-pvcs-already-have-volumes")
		w.old.runDatabase("data")
		w.refuse(c, "kubectl patch pv pvc-data"+w.old.uid, "Retain", "--kubeconfig old.yaml", "whenScaled")
	})
}

func TestVolume_ReleasedInTheOldCluster(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		w.old.retainAndRelease("data")
		w.refuse(command{from: w.old}, "Released", "volume/"+volume, "--delete-volumes")
		w.move(w.only(command{from: w.old}, "pvc/data"), "policy Retain")
	})
}

func TestVolume_BackupsAreNoted(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		store := storage.New(w.client(w.cloud.Transport()).Session(), storage.Options{})
		_, err := store.CreateBackup(w.Context(), block.BackupRequest{Name: "daily", VolumeID: volume})
		w.check(err)
		pass(10 * time.Minute)
		w.move(command{from: w.old}, "1 backup", "deletionPolicy")
	})
}

func TestVolume_EmptyMarksAreAbsent(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		store := storage.New(w.client(w.cloud.Transport()).Session(), storage.Options{})
		w.check(store.SetMetadata(w.Context(), volume, map[string]string{block.MetadataHandedOverTo: "", block.DriverName + "/handed-over-from": ""}))
		w.move(command{from: w.old})
		w.wantData(volume)
	})
}

// The steps are those of "Go back" in the guide.
func TestWayBack_AddressAndVolume(t *testing.T) {
	withDatabase(t, func(w *fixture, volume, address string) {
		w.old.declareDatabase()
		w.move(command{from: w.old})
		back := command{from: w.next, to: w.old}
		w.refuse(back, "#if-the-new-pvcs-already-have-volumes")
		w.old.dropClaim("data")
		time.AfterFunc(time.Minute, w.old.bind)
		w.move(back)
		w.next.forget("web")
		w.next.cleanUp()
		w.old.wantServed("web", address)
		if _, pv := w.old.claimed("data"); pv.Spec.CSI.VolumeHandle != volume || w.cloud.Volume(volume).Metadata[block.MetadataHandedOverTo] != pv.Name {
			w.Errorf("the old cluster has %+v", pv)
		}
		if _, pv := w.next.claimed("data"); pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimRetain {
			w.Errorf("the new cluster has %+v", pv)
		}
	})
}
