package cloudprovider

import (
	"context"
	"encoding/json"
	"fmt"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// nodeWriter is instances.Writer.
type nodeWriter struct{ nodes corev1.NodeInterface }

// SetTaints replaces the taints of a Node. It fails if the Node has changed since it was read, or
// was recreated. One call.
func (w nodeWriter) SetTaints(ctx context.Context, node *v1.Node, taints []v1.Taint) error {
	return w.patch(ctx, node.Name, map[string]any{
		"metadata": map[string]any{"uid": node.UID, "resourceVersion": node.ResourceVersion},
		"spec":     map[string]any{"taints": taints},
	})
}

// SetLabels sets labels of a Node, removes those with an empty value, and keeps the others. It fails
// if the Node was recreated. One call.
func (w nodeWriter) SetLabels(ctx context.Context, node *v1.Node, labels map[string]string) error {
	changes := map[string]any{}
	for key, value := range labels {
		if changes[key] = value; value == "" {
			changes[key] = nil
		}
	}
	return w.patch(ctx, node.Name, map[string]any{
		"metadata": map[string]any{"uid": node.UID, "labels": changes},
	})
}

func (w nodeWriter) patch(ctx context.Context, name string, change map[string]any) error {
	patch, err := json.Marshal(change)
	if err != nil {
		return fmt.Errorf("encode node patch: %w", err)
	}
	_, err = w.nodes.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}
