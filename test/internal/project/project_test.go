package project

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestProject_Exclusive(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("OS_PROJECT_NAME", "team/main")
	t.Setenv(more, "other")
	t.Setenv(cloud, "http://127.0.0.1:15000/v3")
	_, elsewhere, err := Take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer elsewhere()
	t.Setenv(cloud, "http://127.0.0.1:5000/v3")
	synctest.Test(t, func(t *testing.T) {
		take := func(want string) func() {
			got, release, err := Take(t.Context())
			if err != nil || got != want {
				t.Fatalf("got %q (%v), want %q", got, err, want)
			}
			return release
		}
		release := take("other")
		defer take("team/main")()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if got, _, err := Take(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %q (%v) while all are taken", got, err)
		}
		time.AfterFunc(time.Minute, release)
		take("other")()
	})
}

func TestLockUser_Exclusive(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("OS_PROJECT_NAME", "demo")
	t.Setenv("OS_USERNAME", "demo")
	t.Setenv(more, "")
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, project, err := Take(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer project()
		first, err := LockUser(ctx)
		if err != nil {
			t.Fatalf("beside a project of the same name: %v", err)
		}
		began := time.Now()
		time.AfterFunc(time.Minute, first)
		second, err := LockUser(ctx)
		if err != nil {
			t.Fatal(err)
		}
		second()
		if waited := time.Since(began); waited < time.Minute {
			t.Errorf("locked again after %s, while the first lock was held for a minute", waited)
		}
	})
}
