package session

import (
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"underlay/pkg/config"
)

// TestRateLimit_Configured, also after the file has changed.
func TestRateLimit_Configured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "cloud.conf")
		write := func(text string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("10")
		cfg := testConfig()
		cfg.WatchFiles, cfg.RequestsPerSecond = []string{file}, 10
		cloudy := &script{Service: func(int, *http.Request) (*http.Response, error) { return routerAnswer(), nil }}
		client, err := connect(cfg, Options{Transport: cloudy, Reload: func() (config.Global, error) {
			cfg.RequestsPerSecond = 100
			return cfg, nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		take := func(requests int, want time.Duration) {
			t.Helper()
			begun := time.Now()
			var group sync.WaitGroup
			for range requests {
				group.Go(func() { _, _ = client.Router(t.Context(), "r1") })
			}
			group.Wait()
			if got := time.Since(begun); got != want {
				t.Errorf("%d requests took %v, want %v", requests, got, want)
			}
		}
		take(120, 10*time.Second) // 20 at once
		write("100")
		if err := client.reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		take(400, 2*time.Second) // 200 at once
	})
}
