//go:build linux

package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestGet_Unanswered(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/no-members":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/closed":
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	for url, want := range map[string]bool{
		server.URL + "/": false, server.URL + "/no-members": true, server.URL + "/closed": true,
		"http:///": false, "no URL": false,
	} {
		if err := get(t.Context(), url); errors.Is(err, errUnanswered) != want {
			t.Errorf("%s: got %v, want unanswered: %v", url, err, want)
		}
	}
}
