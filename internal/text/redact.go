package text

import (
	"regexp"
	"strings"
)

// Mask stands for a secret.
const Mask = "***"

// credentials are the secrets that can be told by their form. hint is in every match, and saves running the expression.
var credentials = []struct {
	hint    string
	form    *regexp.Regexp
	replace string
}{
	// User and password of a URL. The user may be a token.
	{"@", regexp.MustCompile(`://[^\s/?#"]*@`), "://" + Mask + "@"},
	// A password with a character that had to be escaped, as in the error about such a URL. Digits alone are a port.
	{"@", regexp.MustCompile(`://[^\s/:@"\[]+:\d*[^\s\d/",][^\s"]*@`), "://" + Mask + "@"},
	// net/url quotes the part of such a password that it took for a port or an escape.
	{Mask + "@", regexp.MustCompile(`(\*@\S*": invalid (?:port|URL escape) )"[^"]*"`), "${1}" + Mask},
	// The header Authorization or Proxy-Authorization of a request that is echoed.
	{"uthorization", regexp.MustCompile(`(uthorization\W{1,6}(?:Basic|Bearer) )[\w+/=.~-]+`), "${1}" + Mask},
	// A key in PEM, also without its end.
	{"PRIVATE KEY-----", regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*?-----END [A-Z ]*PRIVATE KEY-----|[\w\s+/=\\]*)`), Mask},
}

// Redact masks the credentials in URLs and in echoed headers, and private keys. A secret of any other form has to be
// removed by the code that knows it.
func Redact(s string) string {
	for _, c := range credentials {
		if strings.Contains(s, c.hint) {
			s = c.form.ReplaceAllString(s, c.replace)
		}
	}
	return s
}
