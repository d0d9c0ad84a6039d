//go:build linux

package app

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// The suggested command gives `underlay config check` one file, with the lines of all.
func TestCheckCommand_RunsAsPrinted(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("my cloud.conf", []byte("[Global]"), 0o600), os.WriteFile("more.conf", []byte("[BlockStorage]"), 0o600)); err != nil {
		t.Fatal(err)
	}
	const tool = `underlay() { [ $# = 3 ] && cat "$3"; }; `
	for want, paths := range map[string][]string{
		"[Global]":                   {"my cloud.conf"},
		"[Global]\n[BlockStorage]\n": {"my cloud.conf", "more.conf"},
	} {
		command := checkCommand(paths)
		if got, err := exec.CommandContext(t.Context(), "sh", "-c", tool+string(command)).Output(); err != nil || string(got) != want {
			t.Errorf("%s: got %q (%v), want %q", command, got, err, want)
		}
	}
}

func TestRead_FilesInDifferentEncodings(t *testing.T) {
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("[Global]\r\nregion=Zürich")
	if err != nil {
		t.Fatal(err)
	}
	cfg, report := read([]string{write(t, utf16), write(t, "\ufeff[BlockStorage]\nnode-volume-attach-limit=7\n")})
	if cfg.Global.Region != "Zürich" || cfg.BlockStorage.NodeVolumeAttachLimit != 7 {
		t.Errorf("got the region %q and the limit %d: %v", cfg.Global.Region, cfg.BlockStorage.NodeVolumeAttachLimit, report.Problems)
	}
}
