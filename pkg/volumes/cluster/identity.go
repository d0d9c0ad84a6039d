package cluster

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ClusterID implements controller.Identity.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	var namespace struct{ Metadata struct{ UID string } }
	err := c.do(ctx, request{apiVersion: "v1", resource: "namespaces", name: metav1.NamespaceSystem}, &namespace)
	if err == nil && namespace.Metadata.UID == "" {
		err = errors.New("it has no UID")
	}
	if err != nil {
		return "", fmt.Errorf("read namespace %s: %w", metav1.NamespaceSystem, err)
	}
	return namespace.Metadata.UID, nil
}
