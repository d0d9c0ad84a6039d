package migrate

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/report"
	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
)

// updateBalancerIDs gives the current ID to each Service that names a replaced load balancer, which
// openstack-cloud-controller-manager would not find. A failure does not stop the rollback.
func updateBalancerIDs(ctx context.Context, s *report.Screen, cluster kubernetes.Interface) {
	services, err := cluster.CoreV1().Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		s.Note(fmt.Sprintf("Cannot check the load balancer IDs of Services (%v): see docs/how-to/move-to-underlay.md#roll-back.", err))
		return
	}
	for _, service := range lists.Pointers(services.Items) {
		current := spec.BalancerID(service)
		if annotated, valid := config.ParseUUID(strings.TrimSpace(service.Annotations[spec.LoadBalancerID])); !valid || annotated == current {
			continue
		}
		advice := "The Service was updated; update its manifest too."
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, spec.LoadBalancerID, current)
		if _, err := cluster.CoreV1().Services(service.Namespace).Patch(ctx, service.Name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			advice = fmt.Sprintf("Set it yourself, because the update failed: %v", err)
		}
		s.Note(fmt.Sprintf("Service %s/%s needs this annotation:", service.Namespace, service.Name))
		s.Note(spec.LoadBalancerID + "=" + current)
		s.Note(advice)
	}
}
