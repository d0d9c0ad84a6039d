package app

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"
	"k8s.io/controller-manager/pkg/clientbuilder"
	"k8s.io/klog/v2"

	"underlay/internal/rights"
)

// accounts creates clients that act as the service accounts of the controllers in kube-system,
// whose rights Kubernetes provides (--use-service-account-credentials). Requests that such an
// account may not make, and all requests while it has no token, are made with the account of this
// process: a cluster may have granted the rights to either.
type accounts struct {
	own    *rest.Config
	tokens corev1.ServiceAccountInterface
	once   sync.Once // logs why there are no tokens
	mu     sync.Mutex
	byName map[string]*account
}

var _ clientbuilder.ControllerClientBuilder = (*accounts)(nil)

// newAccounts returns accounts whose tokens are requested with the account of this process. It
// makes no API call.
func newAccounts(own *rest.Config) (*accounts, error) {
	client, err := kubernetes.NewForConfig(own)
	if err != nil {
		return nil, fmt.Errorf("create the client for tokens: %w", err)
	}
	return &accounts{own: own, tokens: client.CoreV1().ServiceAccounts(metav1.NamespaceSystem), byName: map[string]*account{}}, nil
}

// Config returns the configuration of a client that acts as the named account.
func (a *accounts) Config(name string) (*rest.Config, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byName[name] == nil {
		// A client certificate in our own kubeconfig would take precedence over a token.
		anonymous, err := rest.TransportFor(rest.AnonymousClientConfig(a.own))
		if err != nil {
			return nil, fmt.Errorf("create the transport for account %s: %w", name, err)
		}
		a.byName[name] = &account{accounts: a, name: name, anonymous: anonymous}
	}
	config := rest.CopyConfig(a.own)
	config.WrapTransport = transport.Wrappers(a.byName[name].wrap, a.own.WrapTransport)
	return rest.AddUserAgent(config, name), nil
}

func (a *accounts) clientBuilder(name string) clientbuilder.SimpleControllerClientBuilder {
	config, err := a.Config(name)
	if err != nil {
		klog.Background().Error(err, "A controller uses this program's own account", "account", name)
		config = a.own
	}
	return clientbuilder.SimpleControllerClientBuilder{ClientConfig: config}
}

// ConfigOrDie is like Config. Despite its name, it never exits.
func (a *accounts) ConfigOrDie(name string) *rest.Config { return a.clientBuilder(name).ClientConfig }

// Client returns a client that acts as the named account.
func (a *accounts) Client(name string) (kubernetes.Interface, error) {
	return a.clientBuilder(name).Client(name)
}

// ClientOrDie is like Client. Despite its name, it never exits.
func (a *accounts) ClientOrDie(name string) kubernetes.Interface {
	return a.clientBuilder(name).ClientOrDie(name)
}

// DiscoveryClient returns a discovery client that acts as the named account.
func (a *accounts) DiscoveryClient(name string) (discovery.DiscoveryInterface, error) {
	return a.clientBuilder(name).DiscoveryClient(name)
}

// DiscoveryClientOrDie is like DiscoveryClient. Despite its name, it never exits.
func (a *accounts) DiscoveryClientOrDie(name string) discovery.DiscoveryInterface {
	return a.clientBuilder(name).DiscoveryClientOrDie(name)
}

const (
	// tokenLife is the requested token lifetime. The API server may grant a different one.
	tokenLife = time.Hour
	// deniedTokenBackoff is how long no token is requested after a request was denied.
	deniedTokenBackoff = 5 * time.Minute
	// tokenTimeout bounds one request for a token, which blocks all requests of the account.
	tokenTimeout = 10 * time.Second
)

// account is the service account of a controller.
type account struct {
	*accounts
	name      string
	anonymous http.RoundTripper

	tokenMu sync.Mutex
	token   string    // "" when there is none
	renewAt time.Time // when the next one is asked for
}

// wrap sends requests with the service account first, and those that it may not make with the next
// transport.
func (a *account) wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		token := a.current(r.Context())
		if token == "" || r.Body != nil && r.GetBody == nil {
			return next.RoundTrip(r)
		}
		theirs := r.Clone(r.Context())
		if r.Body != nil {
			body, err := r.GetBody()
			if err != nil {
				return next.RoundTrip(r)
			}
			theirs.Body = body
		}
		theirs.Header.Set("Authorization", "Bearer "+token)
		answer, err := a.anonymous.RoundTrip(theirs)
		if err == nil && (answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized) {
			_ = answer.Body.Close()
			return next.RoundTrip(r)
		}
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return answer, err
	})
}

// current returns a valid token, or "".
func (a *account) current(ctx context.Context) string {
	a.tokenMu.Lock()
	defer a.tokenMu.Unlock()
	if time.Now().Before(a.renewAt) {
		return a.token
	}
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	answer, err := a.request(ctx)
	if err != nil {
		a.token, a.renewAt = "", time.Now().Add(deniedTokenBackoff)
		if !apierrors.IsForbidden(err) {
			a.renewAt = time.Now().Add(tokenTimeout)
		}
		a.once.Do(func() {
			klog.FromContext(ctx).Info("The controllers use this program's own account: there is no token for theirs (--use-service-account-credentials)",
				"account", a.name, "reason", rights.Explain(err, rights.AccountTokens).Error())
		})
		return ""
	}
	lifetime := time.Until(answer.Status.ExpirationTimestamp.Time)
	a.token, a.renewAt = answer.Status.Token, time.Now().Add(lifetime*4/5)
	return a.token
}

// request requests a token. It creates a service account that does not exist yet.
func (a *account) request(ctx context.Context) (*authenticationv1.TokenRequest, error) {
	wanted := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(tokenLife.Seconds()))}}
	answer, err := a.tokens.CreateToken(ctx, a.name, wanted, metav1.CreateOptions{})
	if !apierrors.IsNotFound(err) {
		return answer, err
	}
	_, created := a.tokens.Create(ctx, &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: a.name}}, metav1.CreateOptions{})
	if created != nil && !apierrors.IsAlreadyExists(created) {
		return nil, created
	}
	return a.tokens.CreateToken(ctx, a.name, wanted, metav1.CreateOptions{})
}

type roundTripper func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
