//go:build !linux

package device

import (
	"errors"
	"os"
	"time"

	"k8s.io/mount-utils"
)

// The node plugin runs only on Linux. Other systems compile it to generate the reference of its flags.

func sysStat(os.FileInfo) (uint64, bool) { return 0, false }

func birthTime(string) (time.Time, bool) { return time.Time{}, false }

func syncfs(*os.File) error { return errors.ErrUnsupported }

func flushBuffers(*os.File) error { return errors.ErrUnsupported }

func setReadOnlyFlag(*os.File, int) error { return errors.ErrUnsupported }

func tryMount(_, _, _, _ string) error { return errors.ErrUnsupported }

// NewMounter returns a mounter whose calls fail.
func NewMounter() mount.Interface { return mount.New("") }
