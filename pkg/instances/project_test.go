package instances_test

import (
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// elsewhere is a client whose credentials are good, for another project.
func (l *lifecycle) elsewhere() *openstack.Client {
	l.Helper()
	l.cloud.AddUser(simulator.UserSpec{Name: "stranger", Password: "in-a-strange-land", ProjectName: "elsewhere"})
	return cloudtest.Client(l, l.cloud, openstack.New, openstack.Options{MaxAttempts: 1, RequestsPerSecond: 1e6, Burst: 1e6},
		"username=stranger", "password=in-a-strange-land", "tenant-name=elsewhere")
}

// Credentials of another project show none of the servers, and that project can be
// read well. A cluster too small for the brake loses no node, as long as one reports.
func TestProject_OtherProjectKeepsNodes(t *testing.T) {
	for _, others := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			w := newLifecycle(t, nil)
			w.joined("silent", ready(v1.ConditionUnknown))
			var reporting []*v1.Node
			for _, name := range []string{"n1", "n2"}[:others] {
				_, node := w.joined(name)
				reporting = append(reporting, node)
			}
			w.client = w.elsewhere()
			w.restart(nil)
			if got := w.passes(5); got != nil {
				t.Fatalf("with %d others: reported gone: %v, want none", len(reporting), got)
			}
			if got := w.count("NodeDeletionHeld"); got != 1 {
				t.Errorf("%d events NodeDeletionHeld, want 1: %v", got, w.events)
			}
			for _, node := range reporting { // all are silent: it may be so
				ready(v1.ConditionUnknown)(node)
			}
			if got := w.passes(5); len(got) != len(reporting)+1 {
				t.Errorf("all silent: removed %v, want all", got)
			}
		})
	}
}
