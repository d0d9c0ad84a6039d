package text

import (
	"bytes"
	"encoding/json"
	"regexp"
)

// jsonString matches a string of JSON, and the colon that makes it a key.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"(\s*:)?`)

// MapJSON applies change to each string value of a JSON document. Keys, order and layout stay.
func MapJSON(document []byte, change func(string) string) []byte {
	return jsonString.ReplaceAllFunc(document, func(literal []byte) []byte {
		var value string
		if json.Unmarshal(literal, &value) != nil { // a key
			return literal
		}
		var changed bytes.Buffer
		encoder := json.NewEncoder(&changed)
		encoder.SetEscapeHTML(false)
		if encoder.Encode(change(value)) != nil {
			return nil // a string can always be encoded
		}
		return bytes.TrimSuffix(changed.Bytes(), []byte("\n"))
	})
}
