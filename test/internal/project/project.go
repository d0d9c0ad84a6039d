// Package project gives each test a project of the real cloud to itself, also where the tests run
// in different processes. With a single project they run one after the other.
package project

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"underlay/internal/poll"
)

// more is the environment variable with the projects that the user has besides OS_PROJECT_NAME.
const more = "UNDERLAY_OPENSTACK_PROJECTS"

// cloud is the one with the address of Keystone. Two clouds may have projects of the same name.
const cloud = "UNDERLAY_OPENSTACK"

// Take waits for a project that no other test has. It is held until release is called or the
// process ends. OS_PROJECT_NAME is the last choice.
func Take(ctx context.Context) (name string, release func(), err error) {
	name, release, err = lockOne(ctx, "projects", append(strings.Fields(os.Getenv(more)), os.Getenv("OS_PROJECT_NAME")))
	if err != nil {
		return "", nil, fmt.Errorf("take a project that no other test has: %w", err)
	}
	return name, release, nil
}

// LockUser waits until no other test has locked the user, whom all projects share. Hold it while
// an application credential is created: of two with the same new access rule at the same time, Keystone
// refuses the second with 409 (application_credential/backends/sql.py, create_application_credential).
func LockUser(ctx context.Context) (release func(), err error) {
	if _, release, err = lockOne(ctx, "users", []string{os.Getenv("OS_USERNAME")}); err != nil {
		return nil, fmt.Errorf("lock the user: %w", err)
	}
	return release, nil
}

// lockOne waits until one of the names of a kind is free on the cloud, and locks the first that is.
func lockOne(ctx context.Context, kind string, names []string) (name string, release func(), err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", nil, err
	}
	dir := filepath.Join(cache, "underlay", kind, url.PathEscape(os.Getenv(cloud)))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", nil, err
	}
	for {
		for _, name := range names {
			lock, err := os.Create(filepath.Join(dir, url.PathEscape(name)+".lock"))
			if err != nil {
				return "", nil, err
			}
			err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
			if err == nil {
				return name, func() { _ = lock.Close() }, nil
			}
			_ = lock.Close()
			if !errors.Is(err, unix.EWOULDBLOCK) {
				return "", nil, fmt.Errorf("lock %s: %w", lock.Name(), err)
			}
		}
		if err := poll.Sleep(ctx, time.Second); err != nil {
			return "", nil, err
		}
	}
}
