package openstack

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"slices"
)

// optional is a response field that distinguishes null ("none") from absent ("unknown": an older API, or another
// provider).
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

// copyIfSet returns the list in the order of the response: empty for null, nil if it was absent.
func copyIfSet(list optional[[]string]) []string {
	if !list.isSet {
		return nil
	}
	return append([]string{}, list.value...)
}

// sorted is copyIfSet, sorted.
func sorted(list optional[[]string]) []string {
	out := copyIfSet(list)
	slices.Sort(out)
	return out
}

// onlyID is an object of which a response has only the ID.
type onlyID struct {
	ID string `json:"id"`
}

func idsOf(objects []onlyID) []string {
	out := make([]string, 0, len(objects))
	for _, object := range objects {
		out = append(out, object.ID)
	}
	slices.Sort(out)
	return out
}

func firstID(objects []onlyID) string {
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
