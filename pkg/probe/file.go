package probe

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
)

// FileSize is the size of the file that a probe writes.
const FileSize = 1 << 20

// writeOrCompareFile writes or compares the task's file, if it has one. For a sparse file that it writes, it returns the
// numbers of the written blocks.
func (t *Task) writeOrCompareFile() ([]int64, error) {
	switch {
	case t.Write != "" && t.Sparse:
		return t.writeSparse()
	case t.Read != "" && len(t.Blocks) > 0:
		return nil, t.compareSparse()
	}
	return nil, t.writeOrCompareSmallFile()
}

func (t *Task) writeOrCompareSmallFile() error {
	switch {
	case t.Write != "":
		file, err := os.Create(t.Write)
		if err != nil {
			return err
		}
		_, err = file.Write(t.content())
		return errors.Join(err, file.Sync(), file.Close())
	case t.Read != "":
		actual, err := os.ReadFile(t.Read)
		if err == nil && !bytes.Equal(actual, t.content()) {
			return fmt.Errorf("the %d bytes of %s are not the %d that were written", len(actual), t.Read, FileSize)
		}
		return err
	}
	return nil
}

// content returns the content of the small file. It is pseudo-random and seeded with Run, so it differs between runs and
// no block repeats.
func (t *Task) content() []byte {
	content := make([]byte, FileSize)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(t.Run))).Read(content) // it never fails
	return content
}
