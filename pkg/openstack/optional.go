package openstack

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"slices"
)

// optional is a response field for which null and absent differ. Null means that there is no value. Absent means that
// the value is unknown, because the API version or the provider lacks the field.
type optional[T any] struct {
	isSet bool
	value T
}

// UnmarshalJSON implements json.Unmarshaler; it is called for null too.
func (o *optional[T]) UnmarshalJSON(text []byte) error {
	o.isSet = true
	if bytes.Equal(text, []byte("null")) {
		return nil
	}
	return json.Unmarshal(text, &o.value)
}

// pointer returns nil if the field was absent, and a pointer to the zero value if it was null.
func (o optional[T]) pointer() *T {
	if !o.isSet {
		return nil
	}
	return &o.value
}

// copyIfSet returns a copy of the list. The result is empty if the field was null, and nil if it was absent.
func copyIfSet(list optional[[]string]) []string {
	if !list.isSet {
		return nil
	}
	return append([]string{}, list.value...)
}

// sorted is like copyIfSet, but sorts the result.
func sorted(list optional[[]string]) []string {
	out := copyIfSet(list)
	slices.Sort(out)
	return out
}

// objectRef is a reference to an object in a response. It has only the ID.
type objectRef struct {
	ID string `json:"id"`
}

func idsOf(objects []objectRef) []string {
	out := make([]string, 0, len(objects))
	for _, object := range objects {
		out = append(out, object.ID)
	}
	slices.Sort(out)
	return out
}

func firstID(objects []objectRef) string {
	if len(objects) == 0 {
		return ""
	}
	return objects[0].ID
}

// canonicalAddress returns the canonical form of an address. An invalid one is returned unchanged.
func canonicalAddress(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return text
	}
	return address.String()
}

// canonicalPrefix returns the canonical form of a CIDR, without host bits. An invalid one is returned unchanged.
func canonicalPrefix(text string) string {
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		return text
	}
	return prefix.Masked().String()
}
