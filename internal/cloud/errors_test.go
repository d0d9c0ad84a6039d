package cloud_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"underlay/internal/cloud"
)

func TestError_Message(t *testing.T) {
	for want, err := range map[string]*cloud.Error{
		"PUT /v2.0/routers/r: limit reached (400 RoutesExhausted): Too many. [req-1]": {
			Class: cloud.ErrQuota, Request: "PUT /v2.0/routers/r", Status: 400, Type: "RoutesExhausted", Message: "Too many.", RequestID: "req-1",
		},
		"GET /v2.0/ports: unavailable":            {Class: cloud.ErrUnavailable, Request: "GET /v2.0/ports"},
		"GET /servers/s: not found (404)":         {Class: cloud.ErrNotFound, Request: "GET /servers/s", Status: 404},
		"PUT /v2.0/ports/p: outcome unknown: EOF": {Class: cloud.ErrAmbiguous, Request: "PUT /v2.0/ports/p", Message: "EOF"},
	} {
		if got := err.Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestError_Is(t *testing.T) {
	err := fmt.Errorf("write pairs: %w", &cloud.Error{Class: cloud.ErrAmbiguous, Cause: io.ErrUnexpectedEOF})
	if !errors.Is(err, cloud.ErrAmbiguous) || !errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, cloud.ErrBusy) {
		t.Errorf("%v: want its class and its cause, and no other class", err)
	}
	if !errors.Is(&cloud.Error{Class: cloud.ErrQuota}, cloud.ErrQuota) {
		t.Error("without a cause the class is lost")
	}
}

func TestNotInCatalog_OnlyAMissingEndpoint(t *testing.T) {
	for err, want := range map[*cloud.Error]bool{
		{Class: cloud.ErrUnsupported, Request: "find load-balancer"}:                          true,
		{Class: cloud.ErrUnsupported, Request: "find network"}:                                false,
		{Class: cloud.ErrUnavailable, Request: "find load-balancer"}:                          false,
		{Class: cloud.ErrUnsupported, Request: "find load-balancer", Cause: cloud.ErrInvalid}: false,
	} {
		if got := cloud.NotInCatalog(fmt.Errorf("list: %w", err), "load-balancer"); got != want {
			t.Errorf("%+v: got %t", *err, got)
		}
	}
}

func TestForbidden_NotAFailedLogin(t *testing.T) {
	for name, c := range map[string]struct {
		err                        cloud.Error
		unauthenticated, forbidden bool
	}{
		"a role is missing":         {cloud.Error{Request: "GET /v2.0/ports", Status: 403}, false, true},
		"an access rule is missing": {cloud.Error{Request: "GET /v2.0/ports", Status: 401, Barred: true}, true, true},
		"the token is rejected":     {cloud.Error{Request: "GET /v2.0/ports", Status: 401}, true, false},
		"Keystone issues no token":  {cloud.Error{Request: "POST /v3/auth/tokens", Status: 403}, true, false},
		"an OIDC login fails":       {cloud.Error{Request: "POST /token", Status: 403, Login: true}, true, false},
	} {
		c.err.Class = cloud.ErrDenied
		err := fmt.Errorf("list: %w", &c.err)
		if cloud.Unauthenticated(err) != c.unauthenticated || cloud.Forbidden(err) != c.forbidden {
			t.Errorf("%s: got Unauthenticated %t and Forbidden %t", name, cloud.Unauthenticated(err), cloud.Forbidden(err))
		}
	}
}

func TestRefusals_OfJoinedErrors(t *testing.T) {
	invalid, missing := &cloud.Error{Class: cloud.ErrTooLarge}, &cloud.Error{Class: cloud.ErrNotFound}
	err := errors.Join(fmt.Errorf("create: %w", invalid), &cloud.Error{Class: cloud.ErrUnavailable}, io.EOF, missing)
	if got := cloud.Refusals(err); !slices.Equal(got, []*cloud.Error{invalid, missing}) {
		t.Errorf("got %v, want the invalid request and the missing object", got)
	}
}
