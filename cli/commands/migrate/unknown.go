package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/connect"
	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
)

// connectorAnnotation is written on each Node by the upstream node plugin with --attach-mode=direct. It is never removed.
const connectorAnnotation = block.DriverName + "/connector-properties"

// unknownSettings returns a sentence for each key and section of the cloud.conf that Underlay ignores.
func (c *checkedConfig) unknownSettings() (sentences []string) {
	for _, p := range c.Problems {
		if p.Kind == config.UnknownKey || p.Kind == config.UnknownSection || p.Kind == config.ProtectionIgnored {
			sentences = append(sentences, p.Place()+" is unknown, and is ignored.")
		}
	}
	return sentences
}

// unknownServiceAnnotations returns a sentence for each annotation of a Service that Underlay does not know.
func unknownServiceAnnotations(previews []loadbalancer.Preview) (sentences []string) {
	for i := range previews {
		for _, warning := range previews[i].Warnings {
			if warning.Reason == spec.UnknownAnnotation {
				finding, _, _ := strings.Cut(warning.Message, "; ") // the advice is shown with the Service
				sentences = append(sentences, fmt.Sprintf("Service %s: %s.", previews[i].Service, finding))
			}
		}
	}
	return sentences
}

// examineDriverAnnotations finds the annotations of Nodes and PVCs that have the driver's prefix, and that Underlay ignores.
func (p *programMove) examineDriverAnnotations(ctx context.Context, s *connect.Cluster) {
	objects := map[string][]string{} // by annotation
	for _, node := range s.Nodes {
		for key := range node.Annotations {
			if strings.HasPrefix(key, block.DriverName+"/") {
				objects[key] = append(objects[key], "Node "+node.Name)
			}
		}
	}
	claims, err := s.Kubernetes.CoreV1().PersistentVolumeClaims(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		p.unchecked = append(p.unchecked, fmt.Sprintf("the annotations of PVCs could not be read: %v.", err))
		claims = &v1.PersistentVolumeClaimList{}
	}
	for _, claim := range lists.Pointers(claims.Items) {
		for key := range claim.Annotations {
			if controller.IsUnknownClaimAnnotation(key) {
				objects[key] = append(objects[key], "PVC "+claim.Namespace+"/"+claim.Name)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		meaning := "is unknown, and is ignored."
		if key == connectorAnnotation {
			meaning = "shows that direct attach is or was in use. Underlay cannot disconnect volumes that were attached that way."
		}
		slices.Sort(objects[key])
		p.unchecked = append(p.unchecked, fmt.Sprintf("annotation %s (%s) %s", key, strings.Join(lists.Abridged(objects[key], 3), ", "), meaning))
	}
}
