// Package cluster is the CSI driver's client for the Kubernetes API. It reads PVCs and a few other objects, and records
// events, using the service account of the Pod or a kubeconfig. It uses client-go's REST client rather than a clientset
// (docs/adr/0005-a-small-driver.md).
package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/time/rate"

	"underlay/pkg/volumes/controller"
)

// Options configure access to the API server. Files are read again for each request, since
// credentials are renewed.
type Options struct {
	// URL is the address of the API server, such as https://10.96.0.1:443. If it is set, it overrides the server in the
	// kubeconfig.
	URL string
	// Folder has the files token and ca.crt of a service account. Without it, requests have no
	// credentials.
	Folder string
	// Kubeconfig lists files that are used instead of Folder. As for kubectl, the first file that
	// sets a value wins.
	Kubeconfig []string
	// QPS limits the requests per second after the first Burst; 0 is no limit.
	QPS   float64
	Burst int
}

// folder is where every Pod finds its service account
// (https://kubernetes.io/docs/tasks/run-application/access-api-from-pod/).
const folder = "/var/run/secrets/kubernetes.io/serviceaccount"

// ErrOutside is returned if this process does not run in a Pod with a service account.
var ErrOutside = errors.New("not in a Pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")

// InPod returns the Options for the service account of this Pod.
func InPod() (Options, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return Options{}, ErrOutside
	}
	return Options{URL: "https://" + net.JoinHostPort(host, port), Folder: folder}, nil
}

// Client is a client of the Kubernetes API. It is safe for concurrent use.
type Client struct {
	options Options
	limit   *rate.Limiter
}

// New returns a Client. It makes no request.
func New(o Options) *Client {
	limit := rate.NewLimiter(rate.Inf, 0)
	if o.QPS > 0 {
		limit = rate.NewLimiter(rate.Limit(o.QPS), max(o.Burst, 1))
	}
	return &Client{options: o, limit: limit}
}

// Check validates the kubeconfig files without a request.
func (c *Client) Check() error {
	if len(c.options.Kubeconfig) == 0 {
		return nil
	}
	config, err := c.options.config()
	if err != nil {
		return err
	}
	if _, err := connect(config); err != nil {
		return err
	}
	if plugin := config.ExecProvider; plugin != nil {
		if _, err := exec.LookPath(plugin.Command); err != nil {
			return fmt.Errorf("find the exec plugin: %w; %s", err, strings.Join(strings.Fields(plugin.InstallHint+" It must be in the container image."), " "))
		}
	}
	return nil
}

// Claim returns the annotations and the UID of a PersistentVolumeClaim, or cloud.ErrNotFound.
func (c *Client) Claim(ctx context.Context, namespace, name string) (annotations map[string]string, uid string, err error) {
	var claim struct {
		Metadata struct {
			UID         string            `json:"uid"`
			Annotations map[string]string `json:"annotations"`
		} `json:"metadata"`
	}
	if err := c.do(ctx, request{apiVersion: "v1", namespace: namespace, resource: "persistentvolumeclaims", name: name}, &claim); err != nil {
		return nil, "", fmt.Errorf("read PVC %s/%s: %w", namespace, name, err)
	}
	return claim.Metadata.Annotations, claim.Metadata.UID, nil
}

// Annotations implements controller.Claims.
func (c *Client) Annotations(ctx context.Context, claim controller.Claim) (map[string]string, error) {
	annotations, _, err := c.Claim(ctx, claim.Namespace, claim.Name)
	return annotations, err
}
