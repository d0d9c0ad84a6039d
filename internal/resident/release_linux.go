package resident

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Release unmaps the pages of the program's code and constants. They stay in the page cache while the machine has room,
// and those that are still used return with their next use.
func Release() error {
	program, errProgram := os.Executable()
	smaps, errMaps := os.ReadFile("/proc/self/smaps")
	if err := errors.Join(errProgram, errMaps); err != nil {
		return fmt.Errorf("find the pages of the program: %w", err)
	}
	for _, s := range cleanSpans(string(smaps), program) {
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, uintptr(s.start), uintptr(s.end-s.start), unix.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("release the pages of the program: %w", errno)
		}
	}
	return nil
}
