package openstack

// body holds the fields of one object in a request. An omitted field keeps its value, or gets the service's default
// when the object is created.
type body map[string]any

// setIfNotNil sets a field unless the value is nil.
func setIfNotNil[T any](in body, key string, value *T) {
	if value != nil {
		in[key] = *value
	}
}

// setIfNotEmpty sets a field unless the value is "".
func setIfNotEmpty(in body, key, value string) {
	if value != "" {
		in[key] = value
	}
}

// setOrClear sets a field unless the value is nil. It sends "" as null, which clears the field.
func setOrClear(in body, key string, value *string) {
	switch {
	case value == nil:
	case *value == "":
		in[key] = nil
	default:
		in[key] = *value
	}
}

// setList sets a field unless the list is nil.
func setList(in body, key string, values []string) {
	if values != nil {
		in[key] = values
	}
}

// setListOrDefault sets a field unless the list is nil. It sends an empty list as null, which selects the service's
// default.
func setListOrDefault(in body, key string, values []string) {
	switch {
	case values == nil:
	case len(values) == 0:
		in[key] = nil
	default:
		in[key] = values
	}
}

// withoutEmptyFields removes nulls, empty lists and empty maps from the body of a create request. They are the default
// for a new object anyway, and older services accept neither the field nor null.
func (b body) withoutEmptyFields() body {
	for key, value := range b {
		switch v := value.(type) {
		case nil:
			delete(b, key)
		case []string:
			if len(v) == 0 {
				delete(b, key)
			}
		case map[string]string:
			if len(v) == 0 {
				delete(b, key)
			}
		}
	}
	return b
}
