package config

import "fmt"

// yamlValue decodes YAML without changing the text of a key or a scalar: the project 0123 is not 83.
// Its content is nil, a string, a literal, a []any or a map[string]any.
type yamlValue struct{ content any }

// literal is a scalar that YAML takes for a number or a bool.
type literal struct {
	written  string
	resolved string // "false" for n, no and off
}

// UnmarshalYAML implements yaml.Unmarshaler. The parser gives a string the written text of any scalar.
func (v *yamlValue) UnmarshalYAML(decode func(any) error) error {
	var written string
	if decode(&written) == nil {
		return v.setScalar(written, decode)
	}
	var items []yamlValue
	if decode(&items) == nil {
		list := make([]any, len(items))
		for i, item := range items {
			list[i] = item.content
		}
		v.content = list
		return nil
	}
	var members map[string]yamlValue
	if err := decode(&members); err != nil {
		return err
	}
	fields := map[string]any{}
	for key, member := range members {
		fields[key] = member.content
	}
	v.content = fields
	return nil
}

func (v *yamlValue) setScalar(written string, decode func(any) error) error {
	var resolved any
	if err := decode(&resolved); err != nil {
		return err
	}
	switch resolved.(type) {
	case nil, string:
		v.content = resolved
	default:
		v.content = literal{written: written, resolved: fmt.Sprint(resolved)}
	}
	return nil
}

// scalar returns the written text of a scalar, and "" for any other content.
func scalar(content any) string {
	if l, isLiteral := content.(literal); isLiteral {
		return l.written
	}
	text, _ := content.(string)
	return text
}

// mapping returns the fields of a mapping. Null is a mapping without fields.
func mapping(content any) (map[string]any, bool) {
	fields, isMapping := content.(map[string]any)
	return fields, isMapping || content == nil
}
