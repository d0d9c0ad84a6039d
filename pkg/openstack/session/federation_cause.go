package session

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
)

// claims are the claims of a JSON Web Token (RFC 7519, section 4.1). They are not verified, and are used only to
// explain why a token was rejected.
type claims struct {
	Issuer    string   `json:"iss"`
	Subject   string   `json:"sub"`
	Audience  audience `json:"aud"`
	Expires   float64  `json:"exp"`
	NotBefore float64  `json:"nbf"`
	IssuedAt  float64  `json:"iat"`
}

// audience is the aud claim, which is either a list or a single string.
type audience []string

// UnmarshalJSON implements json.Unmarshaler.
func (a *audience) UnmarshalJSON(data []byte) error {
	var only string
	if json.Unmarshal(data, &only) == nil {
		*a = audience{only}
		return nil
	}
	return json.Unmarshal(data, (*[]string)(a))
}

// readClaims returns the claims of a token, or nil if it is not a JSON Web Token.
func readClaims(token string) *claims {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil
	}
	var c claims
	if payload, err := base64.RawURLEncoding.DecodeString(parts[1]); err != nil || json.Unmarshal(payload, &c) != nil {
		return nil
	}
	return &c
}

// describe returns a clause about the token's claims to append to a message, or "" if c is nil.
func (c *claims) describe() string {
	if c == nil {
		return ""
	}
	return shorten(fmt.Sprintf("; the token has the audience %q, the subject %q and the issuer %q", strings.Join(c.Audience, ", "), c.Subject, c.Issuer))
}

// clockTolerance is the clock difference that is ignored. The Date header has a resolution of one second, and the
// response may be slow.
const clockTolerance = 5 * time.Second

// timeCause explains why the token is not valid at cloudNow, the time on the cloud's clock, or returns "". now is the
// time on this machine. The message contains neither time, so that Kubernetes aggregates repeated failures into one
// Event.
func (c *claims) timeCause(cloudNow, now time.Time) string {
	if c == nil {
		return ""
	}
	begins, ends := time.Unix(int64(max(c.NotBefore, c.IssuedAt)), 0).UTC(), time.Unix(int64(c.Expires), 0).UTC()
	switch expired := c.Expires != 0 && !cloudNow.Before(ends); {
	case expired && cloudNow.Sub(now) > clockTolerance && now.Before(ends):
		return "the token is valid until " + ends.Format(time.RFC3339) + ", which has passed by the cloud's clock but not by this machine's: set the clocks"
	case expired:
		return "the token expired at " + ends.Format(time.RFC3339) + ": it is not being renewed, or the clock of its issuer is behind"
	case begins.Sub(cloudNow) > clockTolerance:
		return "the token is valid from " + begins.Format(time.RFC3339) + ", which is still to come by the cloud's clock: set the clocks of the cloud and of the token's issuer"
	}
	return ""
}

// refusalCause explains why the identity provider's token was rejected. It returns "" if the response is not a
// rejection of the token. The web server in front of Keystone validates the token, and Keystone maps its claims to a
// user. Neither gives a reason for a rejection.
func (f *federation) refusalCause(answer gophercloud.ErrUnexpectedResponseCode, c *claims) string {
	fault := readFault(answer.Body)
	if fault.Known {
		return f.keystoneCause(answer.Actual, c)
	}
	challenge := answer.ResponseHeader.Get("WWW-Authenticate") // RFC 6750, section 3
	switch {
	case answer.Actual == http.StatusFound, answer.Actual == http.StatusSeeOther:
		return "Keystone's web server redirects, as to a login for browsers: it has to accept bearer tokens at this path"
	case answer.Actual != http.StatusUnauthorized && challenge == "":
		return ""
	case !strings.Contains(challenge, "invalid_token"): // for a valid token, mod_auth_openidc 2.4.17 sends no challenge at all
		return "Keystone's web server requires another audience or other claims" + c.describe()
	}
	cloudNow, err := http.ParseTime(answer.ResponseHeader.Get("Date"))
	if err != nil {
		cloudNow = time.Now()
	}
	if cause := c.timeCause(cloudNow, time.Now()); cause != "" {
		return cause
	}
	return "Keystone's web server refuses the token: it lacks the issuer's current key, or expects another issuer or audience" + c.describe()
}

// keystoneCause explains a status of Keystone itself (keystone/auth/plugins/mapped.py, keystone/federation/utils.py).
func (f *federation) keystoneCause(status int, c *claims) string {
	switch status {
	case http.StatusUnauthorized:
		return fmt.Sprintf("no rule of the mapping of protocol %q matches the token, or Keystone's web server passes on no claims at this path", f.Protocol) + c.describe()
	case http.StatusForbidden:
		return fmt.Sprintf("the identity provider %q is disabled, or the token's issuer is not among its remote IDs", f.IdentityProvider) + c.describe()
	case http.StatusNotFound:
		return fmt.Sprintf("Keystone has no identity provider %q with a protocol %q", f.IdentityProvider, f.Protocol)
	}
	return ""
}
