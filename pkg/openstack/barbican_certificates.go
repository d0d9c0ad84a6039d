package openstack

import (
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

var _ cloudapi.Certificates = (*Client)(nil)

// keyManager is Barbican (https://docs.openstack.org/barbican/latest/api/).
var keyManager = session.Service{
	Kind: "key-manager", Version: "v1", LegacyRole: "creator",
	Advice: "ask the cloud's operator for Barbican, or terminate TLS in your pods",
}

// Operations on certificates. Storing the same certificate twice creates two secrets, so only a delete may be retried.
var (
	opSecretList   = session.Operation{Name: "secret_list", Method: http.MethodGet, Optional: true}
	opSecretCreate = session.Operation{Name: "secret_create", Method: http.MethodPost}
	opSecretDelete = session.Operation{Name: "secret_delete", Method: http.MethodDelete, Idempotent: true}
)

// barbicanSecret has the fields of a secret that we read and write. Barbican accepts any text as algorithm and mode of
// an opaque secret (barbican/common/validators.py, NewSecretValidator), and can filter by them. We use them for the
// certificate's owner and description.
type barbicanSecret struct {
	ID        string `json:"secret_ref,omitempty"` // its URL
	Name      string `json:"name"`
	Type      string `json:"secret_type"`
	Algorithm string `json:"algorithm"`
	Mode      string `json:"mode"`
	Payload   string `json:"payload,omitempty"`
	Content   string `json:"payload_content_type,omitempty"`
	Encoding  string `json:"payload_content_encoding,omitempty"`
}

const (
	secretTypeOpaque = "opaque"
	// secretPageSize is the largest page that Barbican returns by default (barbican/common/config.py, max_limit_paging).
	secretPageSize = 100
)

// encodeMode returns the value that is stored in the secret's mode field: "DIGEST ISSUED EXPIRES SECRET". The field
// holds at most 255 characters.
func encodeMode(c tree.Certificate) string {
	return c.Digest + " " + c.Issued.UTC().Format(time.RFC3339) + " " + c.Expires.UTC().Format(time.RFC3339) + " " + c.Secret
}

// toTree converts the secret to a certificate. It returns false if the secret is not the certificate of a Service.
func (s barbicanSecret) toTree() (tree.Certificate, bool) {
	words := strings.Fields(s.Mode)
	if owner.ServiceOfCertificate(s.Name) == "" || len(words) != 4 {
		return tree.Certificate{}, false
	}
	issued, errIssued := time.Parse(time.RFC3339, words[1])
	expires, errExpires := time.Parse(time.RFC3339, words[2])
	return tree.Certificate{
		Ref: s.ID, Name: s.Name, Owner: s.Algorithm, Digest: words[0], Issued: issued, Expires: expires, Secret: words[3],
	}, errIssued == nil && errExpires == nil
}

// StoredCertificates implements cloudapi.Certificates.
func (c *Client) StoredCertificates(ctx context.Context, name string) ([]tree.Certificate, error) {
	query := url.Values{"secret_type": {secretTypeOpaque}, "limit": {strconv.Itoa(secretPageSize)}}
	if name != "" {
		query.Set("name", name)
	}
	secrets, err := session.Collect[barbicanSecret](ctx, c.session, session.Listing{
		Op: opSecretList, Service: keyManager, Path: []string{"secrets"}, Query: query, Paging: session.ByOffsets,
	})
	var found []tree.Certificate
	for _, secret := range secrets {
		if one, ours := secret.toTree(); ours && (name == "" || one.Name == name) { // Barbican compares with LIKE
			found = append(found, one)
		}
	}
	return found, err
}

// StoreCertificate implements cloudapi.Certificates.
func (c *Client) StoreCertificate(ctx context.Context, desired tree.Certificate, pkcs12 []byte) (ref string, err error) {
	var created barbicanSecret
	err = c.session.Send(ctx, session.Request{
		Op: opSecretCreate, Service: keyManager, Path: []string{"secrets"}, Into: &created,
		Body: barbicanSecret{
			Name: desired.Name, Type: secretTypeOpaque, Algorithm: desired.Owner, Mode: encodeMode(desired),
			Payload: base64.StdEncoding.EncodeToString(pkcs12), Content: "application/octet-stream", Encoding: "base64",
		},
	})
	return created.ID, err
}

// DeleteCertificate implements cloudapi.Certificates.
func (c *Client) DeleteCertificate(ctx context.Context, ref string) error {
	return c.session.Send(ctx, session.Request{Op: opSecretDelete, Service: keyManager, Path: []string{"secrets", path.Base(ref)}})
}
