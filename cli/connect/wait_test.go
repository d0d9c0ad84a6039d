package connect_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/connect"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/config"
)

func TestWaiter_EndsSilentRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr bytes.Buffer
		waiter := connect.NewWaiter(&connect.Cluster{Config: &config.Config{}}, 0, &stderr)
		err := waiter.Run(t.Context(), func(ctx context.Context) error {
			time.Sleep(10 * time.Second)
			synctest.Wait()
			<-ctx.Done()
			return ctx.Err()
		})
		if err == nil || !strings.Contains(err.Error(), "did not respond for 1m0s") || !strings.Contains(stderr.String(), "Waiting up to") {
			t.Errorf("got %v and %q", err, &stderr)
		}
	})
}

func TestDistinct_NamesCauseOnce(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.Cloud.SetPassword("other")
	s, err := w.Target().Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	refused := connect.NewWaiter(s, time.Minute, io.Discard).Login(t.Context(), s.Setup.Cloud)
	err = connect.Distinct(s.Setup.Cloud, errors.Join(refused, errors.New("another")), refused, nil)
	if strings.Count(err.Error(), "wrong, expired or deleted") != 1 || !strings.Contains(err.Error(), "another") {
		t.Errorf("got %v", err)
	}
}
