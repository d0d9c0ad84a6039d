package cloud

import (
	"errors"
	"fmt"
	"testing"
)

func TestEventText_NoRequestIDs(t *testing.T) {
	const id = "req-5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"
	refusal := func(requestID, message string) error {
		return &Error{Class: ErrQuota, Request: "POST /v2.0/floatingips", Status: 409, Message: message, RequestID: requestID}
	}
	const want = "ensure: POST /v2.0/floatingips: limit reached (409): Quota exceeded"
	for name, err := range map[string]error{
		"none":                    refusal("", "Quota exceeded"),
		"its own":                 refusal(id, "Quota exceeded"),
		"a gateway's":             refusal("7f1b2", "Quota exceeded"),
		"one within the sentence": refusal("", "Quota exceeded (Request-ID: "+id+")"),
		"a client's":              refusal("", "Quota exceeded Neutron server returns request_ids: ['"+id+"']"),
		"one without a bracket":   refusal("", "Quota exceeded "+id),
		"of joined errors":        errors.Join(refusal(id, "Quota exceeded")),
	} {
		err = fmt.Errorf("ensure: %w", err)
		if got := ForEvent(err); got.Error() != want || !errors.Is(got, ErrQuota) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if ForEvent(nil) != nil {
		t.Error("no error became one")
	}
}

func TestTextHasClass_FindsOnlyTheClassOfTheError(t *testing.T) {
	classes := []error{ErrQuota, ErrBusy, ErrInvalid, ErrUnavailable}
	for _, class := range classes {
		for _, status := range []int{0, 409} {
			message := Text(&Error{Class: class, Request: "POST /v2.0/floatingips", Status: status, Message: "No."})
			for _, asked := range classes {
				if got := TextHasClass(message, asked); got != errors.Is(class, asked) {
					t.Errorf("%q has the class %q: got %t", message, asked, got)
				}
			}
		}
	}
}
