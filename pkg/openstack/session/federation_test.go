package session

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"underlay/internal/cloud"
	"underlay/pkg/config"
)

const (
	exchangePath  = "/identity/v3/OS-FEDERATION/identity_providers/blue/protocols/openid/auth"
	clientSecret  = "client/secret+1"
	unscopedToken = "gAAAAAB-unscoped"
)

// jwt returns a token that is valid between two times from now.
func jwt(from, until time.Duration) string {
	payload := fmt.Sprintf(`{"iss": "https://blue", "sub": "system:serviceaccount:a:b", "aud": ["nova"], "nbf": %d, "exp": %d}`,
		time.Now().Add(from).Unix(), time.Now().Add(until).Unix())
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(payload)) + ".signature"
}

// federated is a provider and a cloud that trusts it. Each answer that is nil accepts.
type federated struct {
	discovery, issue, exchange, scope func(*http.Request) *http.Response
	// bearers are the tokens that came for an exchange; grants and scopes the requests for a token.
	bearers, grants, scopes []string
}

func (f *federated) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	own, usual := f.discovery, routerAnswer()
	switch r.URL.Path {
	case "/discovery":
		usual = answer(http.StatusOK, `{"token_endpoint": "https://idp/token"}`)
	case "/token":
		user, password, _ := r.BasicAuth()
		f.grants = append(f.grants, user+":"+password+" "+string(body))
		own, usual = f.issue, answer(http.StatusOK, `{"access_token": "for-access", "id_token": "for-identity", "token_type": "Bearer"}`)
	case exchangePath:
		f.bearers = append(f.bearers, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		own, usual = f.exchange, answer(http.StatusCreated, `{"token": {}}`, "X-Subject-Token: "+unscopedToken)
	case "/identity/v3/auth/tokens":
		f.scopes = append(f.scopes, string(body))
		own, usual = f.scope, login(testToken, time.Hour)
	default:
		own = nil
	}
	if own != nil {
		return own(r), nil
	}
	return usual, nil
}

func always(status int, body string, headers ...string) func(*http.Request) *http.Response {
	return func(*http.Request) *http.Response { return answer(status, body, headers...) }
}

func federatedClient(t *testing.T, f *federated, authType string, oidc config.OIDC, change ...func(*Options)) client {
	t.Helper()
	g, options := testConfig(), Options{Transport: f, MaxAttempts: 2}
	oidc.IdentityProvider, oidc.Protocol = "blue", "openid"
	g.AuthType, g.OIDC = authType, oidc
	for _, one := range change {
		one(&options)
	}
	c, err := connect(g, options)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestFederation_ReadsFileAtEachLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, file := &federated{}, filepath.Join(t.TempDir(), "token")
		c := federatedClient(t, f, config.OIDCAccessToken, config.OIDC{AccessTokenFile: file})
		c.OnChange(func() { t.Error("a new token has dropped the caches") })
		for _, step := range []struct {
			content string
			pause   time.Duration
		}{{"first\n", time.Minute}, {"unread", 55 * time.Minute}, {"", time.Minute}, {"second", 0}} {
			if err := os.WriteFile(file, []byte(step.content), 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Router(t.Context(), "r1"); err != nil {
				t.Fatalf("with %q: %v", step.content, err)
			}
			time.Sleep(step.pause)
		}
		if want := []string{"first", "second"}; !slices.Equal(f.bearers, want) {
			t.Errorf("got the tokens %q, want %q", f.bearers, want)
		}
		want := `{"auth":{"identity":{"methods":["token"],"token":{"id":"` + unscopedToken + `"}},"scope":{"project":{"domain":{"name":"Default"},"name":"demo"}}}}`
		if len(f.scopes) != 2 || f.scopes[0] != want {
			t.Errorf("got %q, want twice %s", f.scopes, want)
		}
	})
}

func TestFederation_Grants(t *testing.T) {
	standby := func(context.Context) error { return errors.New("not the leader") }
	const password = "grant_type=password&password=pass+word%2F%C3%BCnd+100%25&scope="
	for _, test := range []struct {
		authType      string
		oidc          config.OIDC
		grant, bearer string
	}{
		{config.OIDCClientCredentials, config.OIDC{ClientID: "c", ClientSecret: "s", DiscoveryEndpoint: "https://idp/discovery"},
			"c:s grant_type=client_credentials&scope=openid+profile", "for-access"},
		{config.OIDCPassword, config.OIDC{ClientID: "c", ClientSecret: "s", DiscoveryEndpoint: "https://idp/absent", AccessTokenEndpoint: "https://idp/token"},
			"c:s " + password + "openid+profile&username=demo", "for-access"},
		{config.OIDCPassword, config.OIDC{ClientID: "c", AccessTokenEndpoint: "https://idp/token", Scope: "openid email", AccessTokenType: "id_token"},
			": client_id=c&" + password + "openid+email&username=demo", "for-identity"},
	} {
		f := &federated{}
		// A standby replica may not write, and logs in all the same.
		c := federatedClient(t, f, test.authType, test.oidc, func(o *Options) { o.BeforeWrite = standby })
		if _, err := c.Router(t.Context(), "r1"); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(f.grants, []string{test.grant}) || !slices.Equal(f.bearers, []string{test.bearer}) || strings.Contains(f.scopes[0], "password") {
			t.Errorf("got %q, %q and %q, want %q and %q", f.grants, f.bearers, f.scopes, test.grant, test.bearer)
		}
	}
}

// expectCause checks the error of a login, and that neither it nor the log has a secret.
func expectCause(t *testing.T, c client, class error, want string, secrets ...string) {
	t.Helper()
	logger := ktesting.NewLogger(ktesting.NopTL{}, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(10)))
	_, err := c.Router(klog.NewContext(t.Context(), logger), "r1")
	if !errors.Is(err, class) || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want %v with %q", err, class, want)
	}
	if !cloud.Unauthenticated(err) || cloud.Forbidden(err) {
		t.Errorf("%v is not known as a failed login", err)
	}
	shown := err.Error() + logger.GetSink().(ktesting.Underlier).GetBuffer().String()
	for _, secret := range append(secrets, unscopedToken, clientSecret, testPassword) {
		if strings.Contains(shown, secret) {
			t.Errorf("%q is in %s", secret, shown)
		}
	}
}

// test/oidc has the real Apache and Keystone.
func TestFederation_Causes(t *testing.T) {
	apache := func(reason string, ahead time.Duration) federated {
		return federated{exchange: func(*http.Request) *http.Response {
			return answer(http.StatusUnauthorized, "<html>", `WWW-Authenticate: Bearer error="`+reason+`"`, "Date: "+time.Now().Add(ahead).UTC().Format(http.TimeFormat))
		}}
	}
	keystone := func(status int, message string) func(*http.Request) *http.Response {
		return always(status, fmt.Sprintf(`{"error": {"code": %d, "title": %q, "message": %q}}`, status, http.StatusText(status), message))
	}
	echo := func(r *http.Request) *http.Response {
		return keystone(http.StatusBadRequest, "bad "+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))(r)
	}
	for _, test := range []struct {
		cloud federated
		// from is when the token, which lasts an hour, becomes valid.
		from  time.Duration
		class error
		want  string
	}{
		{federated{exchange: always(http.StatusUnauthorized, "<html>")}, 0, cloud.ErrDenied, `another audience or other claims; the token has the audience "nova"`},
		{apache("insufficient_scope", 0), 0, cloud.ErrDenied, "requires another audience"},
		{apache("invalid_token", 0), 0, cloud.ErrDenied, "lacks the issuer's current key"},
		{apache("invalid_token", 0), -2 * time.Hour, cloud.ErrDenied, "expired at 1999-12-31T23:00:00Z: it is not being renewed"},
		{apache("invalid_token", 2*time.Hour), 0, cloud.ErrDenied, "passed by the cloud's clock but not by this machine's"},
		{apache("invalid_token", -time.Minute), 0, cloud.ErrDenied, "still to come by the cloud's clock"},
		{federated{exchange: always(http.StatusFound, "", "Location: https://idp/login")}, 0, cloud.ErrDenied, "has to accept bearer tokens"},
		{federated{exchange: keystone(http.StatusUnauthorized, "no")}, 0, cloud.ErrDenied, `no rule of the mapping of protocol "openid"`},
		{federated{exchange: keystone(http.StatusForbidden, "no")}, 0, cloud.ErrDenied, `the issuer "https://blue"`},
		{federated{exchange: keystone(http.StatusNotFound, "no")}, 0, cloud.ErrDenied, `no identity provider "blue"`},
		{federated{exchange: echo}, 0, cloud.ErrDenied, "bad ***"},
		{federated{scope: keystone(http.StatusUnauthorized, unscopedToken)}, 0, cloud.ErrDenied, "no role in the project"},
		{federated{exchange: always(http.StatusForbidden, "<html>")}, 0, cloud.ErrUnavailable, "403"},
		{federated{exchange: always(http.StatusBadGateway, "<html>")}, 0, cloud.ErrUnavailable, "502"},
		{federated{exchange: always(http.StatusOK, "<html>")}, 0, cloud.ErrUnavailable, "has no token"},
	} {
		synctest.Test(t, func(t *testing.T) {
			token := jwt(test.from, test.from+time.Hour)
			expectCause(t, federatedClient(t, &test.cloud, config.OIDCAccessToken, config.OIDC{AccessToken: token}), test.class, test.want, token)
		})
	}
}

func TestFederation_UnusableToken(t *testing.T) {
	for want, oidc := range map[string]config.OIDC{
		"read access-token-file /absent/token": {AccessTokenFile: "/absent/token"},
		"has more than a token":                {AccessToken: `{"token": "` + unscopedToken + `"}`},
	} {
		f := &federated{}
		expectCause(t, federatedClient(t, f, config.OIDCAccessToken, oidc), cloud.ErrDenied, want)
		if len(f.bearers) > 0 {
			t.Errorf("%q was sent", f.bearers)
		}
	}
}

func TestFederation_ProviderFails(t *testing.T) {
	refusal := fmt.Sprintf(`{"error": "invalid_grant", "error_description": "not %s, %s"}`, testPassword, clientSecret)
	for _, test := range []struct {
		cloud  federated
		class  error
		want   string
		grants int
	}{
		{federated{issue: always(http.StatusBadRequest, refusal)}, cloud.ErrDenied, "the provider says invalid_grant: not ***", 1},
		{federated{issue: always(http.StatusOK, `{"access_token": "for-access"}`)}, cloud.ErrDenied, "issues no id_token", 1},
		{federated{issue: always(http.StatusServiceUnavailable, refusal)}, cloud.ErrUnavailable, "503", 2},
		{federated{issue: always(http.StatusNotFound, testPassword)}, cloud.ErrUnavailable, "none of an OpenID Connect provider", 1},
		{federated{issue: always(http.StatusTemporaryRedirect, "", "Location: https://other/token")}, cloud.ErrUnavailable, "307", 1},
		{federated{discovery: always(http.StatusNotFound, "<html>")}, cloud.ErrUnavailable, "check discovery-endpoint", 0},
		{federated{discovery: always(http.StatusOK, `{"token_endpoint": "http://idp/token"}`)}, cloud.ErrUnavailable, "has no TLS", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			oidc := config.OIDC{ClientID: "c", ClientSecret: clientSecret, DiscoveryEndpoint: "https://idp/discovery", AccessTokenType: "id_token"}
			c := federatedClient(t, &test.cloud, config.OIDCPassword, oidc)
			for range 2 { // a refused password is not sent again at once
				expectCause(t, c, test.class, test.want)
				if !errors.Is(test.class, cloud.ErrDenied) {
					break
				}
			}
			if got := len(test.cloud.grants); got != test.grants {
				t.Errorf("%s: the password was sent %d times, want %d", test.want, got, test.grants)
			}
		})
	}
}
