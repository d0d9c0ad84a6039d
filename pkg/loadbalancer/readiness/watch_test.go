package readiness

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
)

func ungatedPod(name string) *v1.Pod {
	return &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
		Spec:       v1.PodSpec{ReadinessGates: []v1.PodReadinessGate{{ConditionType: "example.com/other"}}},
	}
}

func TestWatch_CachesOnlyGatedPods(t *testing.T) {
	inCluster(t, func(c *cluster) {
		pods := c.client.CoreV1().Pods("shop")
		wantCached := func(when string, want ...string) {
			time.Sleep(time.Second)
			if got := c.gates.informer.GetStore().ListKeys(); !slices.Equal(got, want) {
				c.t.Errorf("%s: got the cached pods %v, want %v", when, got, want)
			}
		}
		kubetest.Create(c.t, pods, ungatedPod("listed"))
		wantCached("after the list")
		kubetest.Create(c.t, pods, ungatedPod("watched"))
		c.addPod()
		wantCached("during the watch", "shop/web-a")
		if err := pods.Delete(c.t.Context(), "web-a", metav1.DeleteOptions{GracePeriodSeconds: new(int64)}); err != nil {
			c.t.Fatal(err)
		}
		kubetest.Create(c.t, pods, ungatedPod("web-a"))
		wantCached("after the pod is recreated without the gate")
	})
}

func TestWatch_ListsInPages(t *testing.T) {
	client := kubetest.NewAPI()
	client.PrependReactor("list", "pods", func(action kubetesting.Action) (bool, runtime.Object, error) {
		options := action.(kubetesting.ListActionImpl).ListOptions
		if options.Limit != listPageSize || options.ResourceVersion != "" {
			t.Errorf("got the options %+v, want a limit and no resource version", options)
		}
		number, _ := strconv.Atoi(options.Continue)
		gated := gatedPod(fmt.Sprint("web-", number), v1.PodCondition{}, func(*v1.Pod) {})
		page := &v1.PodList{ListMeta: metav1.ListMeta{ResourceVersion: "7"}, Items: []v1.Pod{*ungatedPod("other"), *gated}}
		if number < 2 {
			page.Continue = strconv.Itoa(number + 1)
		}
		return true, page, nil
	})
	list, err := listGatedPods(t.Context(), client.CoreV1().Pods(""))
	if err != nil {
		t.Fatal(err)
	}
	got, want := lists.Map(list.Items, func(p v1.Pod) string { return p.Name }), []string{"web-0", "web-1", "web-2"}
	if !slices.Equal(got, want) || list.ResourceVersion != "7" || list.Continue != "" {
		t.Errorf("got %v with %+v, want %v at version 7 and no further page", got, list.ListMeta, want)
	}
}

func TestWatch_PassesBookmarksAndErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := watch.NewFakeWithChanSize(4, false)
		all.Add(ungatedPod("other"))
		all.Action(watch.Bookmark, &v1.Pod{})
		all.Error(&metav1.Status{})
		all.Action(watch.Bookmark, &v1.Pod{})
		filtered := withoutUngatedPods(all)
		for _, want := range []watch.EventType{watch.Bookmark, watch.Error} {
			if got := <-filtered.ResultChan(); got.Type != want {
				t.Errorf("got the event %s, want %s", got.Type, want)
			}
		}
		synctest.Wait()
		filtered.Stop() // while the last event waits
		if synctest.Wait(); !all.IsStopped() {
			t.Error("the watch of all pods is still running")
		}
	})
}
