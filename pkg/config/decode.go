package config

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the text of a cloud.conf or of a clouds file. It removes a byte order mark, and converts UTF-16 to UTF-8.
// Read calls it, so other packages need it only before they join files or copy one into another format.
//
// Text in any other encoding is left for the parsers to reject. A UTF-8 decoder would replace the bytes that it cannot
// read, and so change a password in Latin-1.
func Decode(content []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // none of these decoders rejects input
	// gcfg accepts LF and CRLF, but not a file whose lines all end in CR.
	if !bytes.Contains(text, []byte("\n")) {
		return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text
}
