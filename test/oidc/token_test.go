//go:build linux

package oidc_test

import (
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"maps"
	"strings"
	"testing"
)

type claims = map[string]any

func claimsOf(t *testing.T, token string) claims {
	t.Helper()
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	must(t, err)
	var all claims
	must(t, json.Unmarshal(payload, &all))
	return all
}

// changed returns a token with other claims, as an API server with that key would sign it.
func changed(t *testing.T, token, keyFile string, other claims) string {
	t.Helper()
	all := claimsOf(t, token)
	maps.Copy(all, other)
	payload, err := json.Marshal(all)
	must(t, err)
	block, _ := pem.Decode([]byte(read(t, keyFile)))
	key, err := x509.ParsePKCS1PrivateKey(block.Bytes)
	must(t, err)
	signed := strings.Split(token, ".")[0] + "." + base64.RawURLEncoding.EncodeToString(payload)
	sum := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
	must(t, err)
	return signed + "." + base64.RawURLEncoding.EncodeToString(signature)
}

// expectNoToken looks for the signatures of bearer tokens, and for Keystone's tokens.
func expectNoToken(t *testing.T, output string, tokens ...string) {
	t.Helper()
	for _, token := range append(tokens, "gAAAAA") { // how each Fernet token begins
		if secret := token[strings.LastIndex(token, ".")+1:]; strings.Contains(output, secret) {
			t.Errorf("the output has the token %s", secret)
		}
	}
}
