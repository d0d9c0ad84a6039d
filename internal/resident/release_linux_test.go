package resident_test

import (
	"os"
	"testing"

	"underlay/internal/resident"
	"underlay/internal/testing/process"
)

func TestRelease_FewerPagesOfTheProgram(t *testing.T) {
	pages := func() float64 {
		use, err := process.Usage(os.Getpid())
		if err != nil {
			t.Fatal(err)
		}
		return use.Memory - use.Own
	}
	before := pages()
	if err := resident.Release(); err != nil {
		t.Fatal(err)
	}
	if after := pages(); after >= before {
		t.Errorf("got %.2f MiB after %.2f, want less", after, before)
	}
}
