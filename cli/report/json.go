package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"underlay/internal/text"
)

// WriteJSON writes indented JSON. Its strings are lines as the text output has them, since `jq -r` prints them too.
func WriteJSON(out io.Writer, value any) error {
	var document bytes.Buffer
	encoder := json.NewEncoder(&document)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return fmt.Errorf("encode JSON: %w", err)
	}
	if _, err := out.Write(text.MapJSON(document.Bytes(), text.Line)); err != nil {
		return fmt.Errorf("write JSON: %w", err)
	}
	return nil
}
