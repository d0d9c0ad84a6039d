package loadbalancer

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func checkMerge(t *testing.T, earlier *request, later, want request) {
	t.Helper()
	if diff := cmp.Diff(want, *later.merge(earlier), cmp.AllowUnexported(request{})); diff != "" {
		t.Errorf("merged request (-want +got):\n%s", diff)
	}
}

func TestRequest_StrongerDemandWins(t *testing.T) {
	soon, late := time.Unix(1, 0), time.Unix(2, 0)
	for name, test := range map[string]struct{ stronger, weaker request }{
		"pods before a Service": {request{priority: priorityPods}, request{priority: priorityService}},
		"a Service before all":  {request{priority: priorityService}, request{priority: priorityBackground}},
		"due sooner":            {request{due: soon}, request{due: late}},
		"due at once":           {request{}, request{due: late}},
		"newer reads":           {request{since: late}, request{since: soon}},
		"changed":               {request{changed: true}, request{}},
		"admitted":              {request{hasFinalizer: true}, request{}},
		"leaving":               {request{serviceToCleanUp: &v1.Service{}}, request{}},
	} {
		t.Run(name, func(t *testing.T) {
			checkMerge(t, &test.stronger, test.weaker, test.stronger)
			checkMerge(t, &test.weaker, test.stronger, test.stronger)
			checkMerge(t, nil, test.weaker, test.weaker)
		})
	}
}

func TestRequest_AllWaitersAndLatestService(t *testing.T) {
	first, second := make(chan taskResult), make(chan taskResult)
	recreated := &v1.Service{ObjectMeta: metav1.ObjectMeta{UID: "recreated"}}
	checkMerge(t,
		&request{serviceToCleanUp: &v1.Service{}, waiters: []chan taskResult{first}},
		request{serviceToCleanUp: recreated, waiters: []chan taskResult{second}},
		request{serviceToCleanUp: recreated, waiters: []chan taskResult{first, second}})
}
