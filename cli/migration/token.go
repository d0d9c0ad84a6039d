package migration

import (
	"cmp"
	"context"
	"fmt"
	"path"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ReadToken is ReadFile for a file that may be a projected token of the Pod's ServiceAccount. For that it asks the API
// server, as the kubelet does, for a new one with the same audience. The API server stores nothing.
func (r *Running) ReadToken(ctx context.Context, file string) ([]byte, error) {
	projection := r.pod.projectedToken(path.Clean(file))
	if projection == nil {
		return r.pod.read(ctx, file)
	}
	shortest := int64(600) // that the API server issues
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &shortest}}
	if projection.Audience != "" {
		request.Spec.Audiences = []string{projection.Audience}
	}
	account := cmp.Or(r.pod.spec.ServiceAccountName, "default")
	issued, err := r.pod.kubernetes.CoreV1().ServiceAccounts(r.pod.namespace).CreateToken(ctx, account, request, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("create a token of ServiceAccount %s/%s: %w", r.pod.namespace, account, err)
	}
	return []byte(issued.Status.Token), nil
}

// projectedToken returns the projection that puts a token at the path, or nil.
func (p *pod) projectedToken(file string) *v1.ServiceAccountTokenProjection {
	mount, below := p.mount(file)
	for _, volume := range p.spec.Volumes {
		if mount == nil || volume.Name != mount.Name || volume.Projected == nil {
			continue
		}
		for _, source := range volume.Projected.Sources {
			if token := source.ServiceAccountToken; token != nil && path.Clean(token.Path) == path.Join(mount.SubPath, below) {
				return token
			}
		}
	}
	return nil
}
