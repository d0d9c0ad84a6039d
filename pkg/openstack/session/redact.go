package session

import (
	"encoding/json"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"underlay/internal/text"
)

// secrets holds the values that must never appear in an error or a log. The usual leak is a proxy that echoes requests
// in its responses.
type secrets struct {
	mu sync.Mutex
	// credentials and tokens have the most recent values, newest last. Replaced values are kept for a while, because a
	// request that was sent before a change may fail after it.
	credentials, tokens []string
	replacer            *strings.Replacer
}

const (
	// minSecretLength is the length below which a text is not treated as a secret: redacting every "a" would only make
	// messages unreadable.
	minSecretLength = 4
	keptCredentials = 18 // at most six per configuration
	keptTokens      = 12 // at most three per login
)

func (s *secrets) keepCredentials(values ...string) { s.keep(&s.credentials, keptCredentials, values) }
func (s *secrets) keepToken(value string)           { s.keep(&s.tokens, keptTokens, []string{value}) }

func (s *secrets) keep(into *[]string, limit int, values []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, value := range values {
		if len(value) >= minSecretLength && !slices.Contains(*into, value) {
			*into = append(*into, value)
		}
	}
	*into = (*into)[max(0, len(*into)-limit):]
	s.replacer = nil
}

// redactJSON removes the secrets from the values of a response.
func (s *secrets) redactJSON(body []byte) []byte { return text.MapJSON(body, s.redact) }

// base64Run matches a long run of base64, in either alphabet and with its escapes in JSON and URLs.
var base64Run = regexp.MustCompile(`[\w+/\\%-]{100,}=*`)

// maskEncoded masks a base64 string that looks like all or part of a key, a PKCS #12 bundle or an unknown token. It
// distinguishes these from long names and paths by their many capital letters.
func maskEncoded(run string) string {
	capitals := 0
	for _, r := range run {
		if unicode.IsUpper(r) {
			capitals++
		}
	}
	if capitals < len(run)/5 {
		return run
	}
	return text.Mask
}

// redact removes the secrets from a message. Call it before shortening the message, because a truncated secret is not
// recognized.
func (s *secrets) redact(message string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replacer == nil {
		s.replacer = newSecretReplacer(append(slices.Clone(s.credentials), s.tokens...))
	}
	return base64Run.ReplaceAllStringFunc(text.Redact(s.replacer.Replace(message)), maskEncoded)
}

// pythonRepr escapes a value as Python's repr does, which the services use to quote a value that they reject.
var pythonRepr = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

// encodingsOf returns a value in the encodings that bodies, URLs and error messages use.
func encodingsOf(value string) []string {
	all := []string{value, url.QueryEscape(value), url.PathEscape(value), html.EscapeString(value), pythonRepr.Replace(value), strings.ReplaceAll(value, `\`, `\\`)}
	inJSON, _ := json.Marshal(value) // a string can always be encoded
	for _, quoted := range []string{string(inJSON), strconv.Quote(value), strconv.QuoteToASCII(value)} {
		all = append(all, quoted[1:len(quoted)-1])
	}
	return all
}

// newSecretReplacer returns a Replacer that masks the values in all their encodings.
func newSecretReplacer(values []string) *strings.Replacer {
	spellings := map[string]bool{}
	for _, value := range values {
		for _, spelling := range encodingsOf(value) {
			spellings[spelling] = true
		}
	}
	longest := make([]string, 0, len(spellings))
	for spelling := range spellings {
		longest = append(longest, spelling)
	}
	// Longest first, so that redacting a shorter secret does not leave the rest of a longer one.
	slices.SortFunc(longest, func(a, b string) int {
		if len(a) != len(b) {
			return len(b) - len(a)
		}
		return strings.Compare(a, b)
	})
	var pairs []string
	for _, spelling := range longest {
		pairs = append(pairs, spelling, text.Mask)
	}
	return strings.NewReplacer(pairs...)
}
