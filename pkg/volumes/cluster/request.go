package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/internal/version"
)

// timeout limits one request, and with it how long reading a PVC's annotations can delay the creation of a volume.
const timeout = 15 * time.Second

// request is a GET of an object or a list. If it has a body, it is a POST.
type request struct {
	apiVersion, namespace, resource, name string
	query                                 map[string]string
	body                                  []byte
}

// statusCodec decodes only the errors of the API server. Objects are read as plain JSON, so that the program links
// none of the API's types.
var statusCodec = sync.OnceValue(func() runtime.NegotiatedSerializer {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	return serializer.NewCodecFactory(scheme).WithoutConversion()
})

// connect returns a client with the current credentials. It makes no request.
func connect(config *rest.Config) (*rest.RESTClient, error) {
	config.NegotiatedSerializer, config.QPS, config.UserAgent = statusCodec(), -1, "underlay-csi/"+version.Get()
	if server, _, err := rest.DefaultServerUrlFor(config); err != nil || server.Scheme != "http" && server.Scheme != "https" {
		return nil, errors.New("the API server's address is not a URL such as https://10.96.0.1:6443") // it may contain a password
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return nil, text.Error(fmt.Errorf("use the credentials for the API server: %w", err))
	}
	// The transport would send the token wherever a redirect leads.
	refuse := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return rest.UnversionedRESTClientForConfigAndClient(config, &http.Client{Transport: transport, CheckRedirect: refuse})
}

// do makes one request, and decodes the response unless into is nil.
func (c *Client) do(ctx context.Context, q request, into any) error {
	if err := c.limit.Wait(ctx); err != nil { // before the timeout starts
		return fmt.Errorf("%w: wait for the API server request rate limiter: %w", cloud.ErrUnavailable, err)
	}
	config, err := c.options.config()
	if err != nil {
		return err
	}
	client, err := connect(config)
	if err != nil {
		return err
	}
	call := q.on(client)
	if err := call.Error(); err != nil {
		return fmt.Errorf("%w: %w", cloud.ErrInvalid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	done := make(chan rest.Result, 1)
	go func() { // client-go waits for an exec plugin without a deadline
		defer utilnet.CloseIdleConnectionsFor(client.Client.Transport)
		done <- call.Do(ctx)
	}()
	select {
	case <-ctx.Done():
		return fmt.Errorf("%w: wait for the API server: %w", cloud.ErrUnavailable, ctx.Err())
	case result := <-done:
		return decode(result, into)
	}
}

func (r request) on(client *rest.RESTClient) *rest.Request {
	call := client.Get()
	if r.body != nil {
		call = client.Post().SetHeader("Content-Type", runtime.ContentTypeJSON).Body(r.body)
	}
	root := "/apis"
	if r.apiVersion == "v1" {
		root = "/api"
	}
	call = call.AbsPath(root, r.apiVersion).NamespaceIfScoped(r.namespace, r.namespace != "").Resource(r.resource)
	if r.name != "" {
		call = call.Name(r.name)
	}
	for name, value := range r.query {
		call = call.Param(name, value)
	}
	return call.SetHeader("Accept", runtime.ContentTypeJSON).MaxRetries(0) // the sidecars retry
}

func decode(result rest.Result, into any) error {
	var status apierrors.APIStatus
	switch err := result.Error(); {
	case errors.As(err, &status):
		return fmt.Errorf("%w: %w", errorClass(int(status.Status().Code)), err)
	case err != nil && strings.Contains(err.Error(), "decoding stdout"): // the rest may quote a token
		return errors.New("the exec plugin of the kubeconfig printed no ExecCredential of its apiVersion")
	case err != nil:
		return fmt.Errorf("%w: %w", cloud.ErrUnavailable, err)
	case into == nil:
		return nil
	}
	content, _ := result.Raw() // its error is the one above
	if err := json.Unmarshal(content, into); err != nil {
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
