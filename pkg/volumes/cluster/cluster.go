// Package cluster is a small client of the Kubernetes API for the controller service: it reads
// claims and records events, with the service account of its Pod or a kubeconfig. docs/adr says why
// it is not client-go.
package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"golang.org/x/time/rate"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/controller"
)

// Options configure access to the API server. Files are read again for each request, since
// credentials are renewed.
type Options struct {
	// URL is that of the API server, e.g. https://10.96.0.1:443. It overrides the server of the
	// kubeconfig; "" does not.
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
	plugin  credentialCache
}

// timeout bounds one request, and so the delay of a volume by the annotations of its claim.
const timeout = 15 * time.Second

// maxResponseBytes bounds how much of a response is read.
const maxResponseBytes = 4 << 20

// New returns a Client. It makes no request.
func New(o Options) *Client {
	limit := rate.NewLimiter(rate.Inf, 0)
	if o.QPS > 0 {
		limit = rate.NewLimiter(rate.Limit(o.QPS), max(o.Burst, 1))
	}
	return &Client{options: o, limit: limit}
}

// Check validates the kubeconfig files without a request.
func (r *Client) Check() error {
	if len(r.options.Kubeconfig) == 0 {
		return nil
	}
	a, err := r.options.fromKubeconfig()
	if err != nil || a.exec == nil {
		return err
	}
	return a.exec.find()
}

// Claim returns the annotations and the UID of a PersistentVolumeClaim, or cloud.ErrNotFound.
func (r *Client) Claim(ctx context.Context, namespace, name string) (annotations map[string]string, uid string, err error) {
	var claim struct {
		Metadata struct {
			UID         string            `json:"uid"`
			Annotations map[string]string `json:"annotations"`
		} `json:"metadata"`
	}
	path := "/api/v1/namespaces/" + url.PathEscape(namespace) + "/persistentvolumeclaims/" + url.PathEscape(name)
	if err := r.do(ctx, http.MethodGet, path, nil, &claim); err != nil {
		return nil, "", fmt.Errorf("read claim %s/%s: %w", namespace, name, err)
	}
	return claim.Metadata.Annotations, claim.Metadata.UID, nil
}

// Annotations implements controller.Claims.
func (r *Client) Annotations(ctx context.Context, claim controller.Claim) (map[string]string, error) {
	annotations, _, err := r.Claim(ctx, claim.Namespace, claim.Name)
	return annotations, err
}

// do makes one request with the current credentials.
func (r *Client) do(ctx context.Context, method, path string, body, into any) error {
	if err := r.limit.Wait(ctx); err != nil { // before the timeout starts
		return fmt.Errorf("%w: wait for the API server request rate limiter: %w", cloud.ErrUnavailable, err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := r.connection(ctx)
	if err != nil {
		return err
	}
	client := a.httpClient()
	defer client.CloseIdleConnections()
	var content io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("encode the request: %w", err)
		}
		content = bytes.NewReader(text)
	}
	request, err := http.NewRequestWithContext(ctx, method, a.url+path, content)
	if err != nil {
		return fmt.Errorf("create the request: %w", err)
	}
	request.Header = a.header
	request.Header.Set("Accept", "application/json")
	request.Header.Set("Content-Type", "application/json")
	answer, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("%w: %w", cloud.ErrUnavailable, err)
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode == http.StatusUnauthorized {
		r.plugin.forget()
	}
	return read(answer, into)
}

// read decodes a response, or returns its error.
func read(answer *http.Response, into any) error {
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxResponseBytes))
	if err != nil {
		return fmt.Errorf("%w: read the response: %w", cloud.ErrUnavailable, err)
	}
	if answer.StatusCode >= 300 {
		var reason struct {
			Message string `json:"message"`
		}
		_ = json.Unmarshal(text, &reason) // no message if it is not a Status
		return fmt.Errorf("%w: %s: %s", errorClass(answer.StatusCode), answer.Status, reason.Message)
	}
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	return nil
}

func errorClass(code int) error {
	switch {
	case code == http.StatusNotFound:
		return cloud.ErrNotFound
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		return cloud.ErrDenied
	case code == http.StatusTooManyRequests || code >= 500:
		return cloud.ErrUnavailable
	case code == http.StatusConflict:
		return cloud.ErrBusy
	default:
		return cloud.ErrInvalid
	}
}
