package session

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

// A message is shortened and its spaces are folded. No part of a secret may survive that, wherever it stands.
func TestRedact_EchoedSecrets(t *testing.T) {
	const password = `Zq7's  pä\ss<&>-Wk9xx`
	var bundle []byte
	for i := range byte(40) {
		sum := sha256.Sum256([]byte{i})
		bundle = append(bundle, sum[:]...)
	}
	payload := base64.StdEncoding.EncodeToString(bundle)
	for name, c := range map[string]struct{ echoed, hidden string }{
		"two spaces":         {password, "Zq7"},
		"where it is cut":    {strings.Repeat("x ", 145) + password + strings.Repeat(" x", 300), "Zq7"},
		"Python's repr":      {`'Zq7\'s  pä\\ss<&>-Wk9xx' is too short`, "Zq7"},
		"Python's JSON":      {`{"password": "Zq7's  p\u00e4\\ss<&>-Wk9xx"}`, "Zq7"},
		"HTML":               {`Zq7&#39;s  pä\ss&lt;&amp;&gt;-Wk9xx`, "Zq7"},
		"a PKCS #12 bundle":  {"Invalid payload '" + payload + "'", payload[len(payload)-40 : len(payload)-10]},
		"a proxy's password": {"Proxy-Authorization: Basic bWU6aHVudGVyMg==", "bWU6"},
	} {
		for how, fault := range map[string]func(*http.Request) (*http.Response, error){
			"response": func(*http.Request) (*http.Response, error) {
				body, err := json.Marshal(map[string]string{"description": c.echoed})
				return answer(400, string(body)), err
			},
			"transport": func(*http.Request) (*http.Response, error) { return nil, errors.New(c.echoed) },
		} {
			t.Run(name+"/"+how, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					global := testConfig()
					global.Password = password
					if shown := failEverything(t, global, "service", fault); strings.Contains(shown, c.hidden) {
						t.Errorf("%q is shown in:\n%.1500s", c.hidden, shown)
					}
				})
			})
		}
	}
}

func TestRedact_KeepsLongNames(t *testing.T) {
	name := "kube_service_Production_" + strings.Repeat("shop-", 40)
	if got := new(secrets).redact(name); got != name {
		t.Errorf("got %q, want %q", got, name)
	}
}
