package keylock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestTryLock_PerKey(t *testing.T) {
	var locks Locks
	unlock, ok := locks.TryLock("a")
	if !ok {
		t.Fatal("a free key is not locked")
	}
	if _, ok := locks.TryLock("a"); ok {
		t.Error("a key is locked twice")
	}
	other, ok := locks.TryLock("b")
	if !ok {
		t.Fatal("a key locks another one")
	}
	other()
	unlock()
	if len(locks.keys) > 0 {
		t.Errorf("got %d keys after all were unlocked, want none", len(locks.keys))
	}
	if unlock, ok = locks.TryLock("a"); !ok {
		t.Fatal("an unlocked key cannot be locked again")
	}
	unlock()
}

func TestLock_Waits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var locks Locks
		first, err := locks.Lock(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		if locks.Contended("a") || locks.Contended("b") {
			t.Error("a key is contended that nobody waits for")
		}
		locked := make(chan func())
		go func() {
			second, err := locks.Lock(t.Context(), "a")
			if err != nil {
				t.Error(err)
			}
			locked <- second
		}()
		synctest.Wait()
		if !locks.Contended("a") {
			t.Error("a key is not contended while somebody waits for it")
		}
		first()
		second := <-locked
		if locks.Contended("a") {
			t.Error("a key is contended after the last one who waited has locked it")
		}
		second()
		if len(locks.keys) > 0 {
			t.Errorf("got %d keys after all were unlocked, want none", len(locks.keys))
		}
	})
}

func TestLock_Cancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var locks Locks
		unlock, err := locks.Lock(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := locks.Lock(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the end of the context", err)
		}
		if locks.Contended("a") {
			t.Error("a key is contended after the one who waited has given up")
		}
		unlock()
		if len(locks.keys) > 0 {
			t.Errorf("got %d keys after all were unlocked, want none", len(locks.keys))
		}
	})
}
