//go:build linux

package oidc_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"underlay/internal/testing/skip"
)

const packages = "python3-keystone,apache2,libapache2-mod-auth-openidc,libapache2-mod-wsgi-py3"

// debian returns a folder with a Debian that has the packages. It is made once, and kept in the user's cache. Nothing is
// installed on this machine, and mmdebstrap starts no service.
func debian(t *testing.T) string {
	t.Helper()
	if os.Geteuid() != 0 {
		skip.Missing(t, "root", "Keystone lives in a folder that it sees as /, which needs root")
	}
	cache, err := os.UserCacheDir()
	must(t, err)
	dir := filepath.Join(cache, "underlay", "federation")
	must(t, os.MkdirAll(dir, 0o755))
	lock, err := os.Open(dir)
	must(t, err)
	defer lock.Close()
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	root := filepath.Join(dir, "root")
	if _, err := os.Stat(root); err == nil {
		return root
	}
	mmdebstrap := skip.Program(t, "mmdebstrap", "mmdebstrap", "mmdebstrap")
	partial, err := os.MkdirTemp(dir, "partial-") // an earlier one may still have mounts
	must(t, err)
	must(t, os.Chmod(partial, 0o755))
	t.Log("installing Keystone and Apache into", root, "this once")
	// Without a context: killed, it would leave its mounts.
	out, err := exec.Command(mmdebstrap, "--variant=apt", "--keyring=/usr/share/keyrings/debian-archive-keyring.gpg",
		"--dpkgopt=force-unsafe-io", "--include="+packages, "trixie", partial).CombinedOutput()
	if err != nil {
		t.Fatalf("mmdebstrap: %v\n%s", err, out)
	}
	must(t, os.Chmod(filepath.Join(partial, "dev/shm"), os.ModeSticky|0o777)) // for the semaphores of mod_auth_openidc
	must(t, os.Rename(partial, root))
	return root
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}
