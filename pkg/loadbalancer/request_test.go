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
	if diff := cmp.Diff(want, *later.with(earlier), cmp.AllowUnexported(request{})); diff != "" {
		t.Errorf("merged request (-want +got):\n%s", diff)
	}
}

func TestRequest_StrongerDemandWins(t *testing.T) {
	soon, late := time.Unix(1, 0), time.Unix(2, 0)
	for name, test := range map[string]struct{ stronger, weaker request }{
		"pods before a Service": {request{priority: forPods}, request{priority: forService}},
		"a Service before all":  {request{priority: forService}, request{priority: forAll}},
		"due sooner":            {request{due: soon}, request{due: late}},
		"due at once":           {request{}, request{due: late}},
		"newer reads":           {request{since: late}, request{since: soon}},
		"changed":               {request{changed: true}, request{}},
		"admitted":              {request{admitted: true}, request{}},
		"leaving":               {request{leaving: &v1.Service{}}, request{}},
	} {
		t.Run(name, func(t *testing.T) {
			checkMerge(t, &test.stronger, test.weaker, test.stronger)
			checkMerge(t, &test.weaker, test.stronger, test.stronger)
			checkMerge(t, nil, test.weaker, test.weaker)
		})
	}
}

func TestRequest_AllWaitersAndLatestService(t *testing.T) {
	first, second := make(chan result), make(chan result)
	recreated := &v1.Service{ObjectMeta: metav1.ObjectMeta{UID: "recreated"}}
	checkMerge(t,
		&request{leaving: &v1.Service{}, waiters: []chan result{first}},
		request{leaving: recreated, waiters: []chan result{second}},
		request{leaving: recreated, waiters: []chan result{first, second}})
}
