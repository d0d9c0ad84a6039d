//go:build !linux

package probe

import "os"

func allocate(*os.File) []extent { return nil }
