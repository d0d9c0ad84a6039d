package locate

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"underlay/internal/cloud"
)

// Explain returns an error of the cloud's client with what to do about it, if it concerns every call: credentials that are
// refused, a certificate that is not trusted, an address that cannot be reached. Any other error is returned as it is,
// and so is one that Explain has returned.
func (c *Cloud) Explain(err error) error {
	var answer *cloud.Error
	if !errors.As(err, &answer) {
		return err
	}
	source := cmp.Or(c.Credentials, c.From, "cloud.conf")
	untrusted := (*tls.CertificateVerificationError)(nil)
	switch {
	case errors.Is(err, cloud.ErrDenied) && answer.Login:
		return fmt.Errorf("log in with the credentials of %s: %s\ncorrect that, or use other credentials with --os-cloud NAME", source, cloud.Text(answer))
	case errors.Is(err, cloud.ErrDenied) && strings.HasSuffix(answer.Request, "/auth/tokens"):
		return fmt.Errorf("log in with the credentials of %s: %s\nthe credentials are wrong, expired or deleted: replace them, or use different ones with --os-cloud NAME", source, cloud.Text(answer))
	case errors.As(err, &untrusted) && c.UnreadCA != "":
		return fmt.Errorf("%s\nca-file %s cannot be read from this machine: copy it here, and set OS_CACERT to the copy", cloud.Text(answer), c.UnreadCA)
	case errors.As(err, &untrusted):
		return fmt.Errorf("%s\nspecify the cloud's CA in %s: ca-file in cloud.conf, cacert in clouds.yaml, or OS_CACERT", cloud.Text(answer), source)
	case errors.Is(err, cloud.ErrUnavailable) && answer.Status == 0:
		return fmt.Errorf("%s\nthis OpenStack API is down, or only the cluster can reach its address: try --os-cloud NAME with a public endpoint", cloud.Text(answer))
	}
	return err
}
