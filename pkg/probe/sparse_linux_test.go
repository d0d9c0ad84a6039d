package probe

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/testing/disk"
	"underlay/internal/testing/skip"
)

func TestMain(m *testing.M) {
	disk.Isolate()
	os.Exit(m.Run())
}

func TestSparse_NamesTheDifference(t *testing.T) {
	for want, change := range map[string]func([]byte) []byte{
		"":                                 func(b []byte) []byte { return b },
		"at 2 MiB it has zeros":            func(b []byte) []byte { clear(b[2*blockSize:]); return b },
		"at 3 MiB it has damaged data":     func(b []byte) []byte { b[len(b)-1]++; return b },
		"at 3 MiB the file has ended":      func(b []byte) []byte { return b[:len(b)-1] },
		"data that was written at 3 MiB":   func(b []byte) []byte { copy(b[blockSize:], b[2*blockSize:]); return b },
		"that was written at another time": func(b []byte) []byte { copy(b, blockContent("later", 0)); return b },
	} {
		path := filepath.Join(t.TempDir(), "sparse")
		written := do(t, Task{Run: "run", Write: path, Sparse: true, Blocks: []int64{0, 2, 3}})
		content, _ := os.ReadFile(path)
		if err := os.WriteFile(path, change(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := do(t, Task{Run: "run", Read: path, Blocks: written.Blocks}).FileError; !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSparse_ChoosesByPlaceOnDevice(t *testing.T) {
	got := chooseBlocks([]extent{
		{inFile: 0, onDevice: 256 * blockSize, length: 128 * blockSize}, // an empty chunk
		{inFile: 128 * blockSize, onDevice: 230*blockSize + 4096, length: 26*blockSize - 4096},
		{inFile: 154*blockSize - 4096, onDevice: 384 * blockSize, length: 17 * blockSize},
	})
	if want := "[138 154]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// Cinder's Ceph backup driver has shifted the data that follows a chunk of zeros. The test needs such data.
func TestSparse_LeavesGapsOnDevice(t *testing.T) {
	skip.Slow(t)
	disk.Need(t)
	for _, filesystem := range []string{"ext4", "xfs", "btrfs", "ext3"} {
		t.Run(filesystem, func(t *testing.T) {
			device, dir := disk.New(t, volumeBlocks*blockSize), t.TempDir()
			command := func(args ...string) {
				if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
					t.Fatalf("%v: %v: %s", args, err, out)
				}
			}
			command("mkfs."+filesystem, "-q", device.Path)
			command("mount", device.Path, dir)
			path := filepath.Join(dir, "sparse")
			first := do(t, Task{Run: "first", Write: path, Sparse: true})
			second := do(t, Task{Run: "second", Write: path, Sparse: true, Blocks: first.Blocks})
			read := do(t, Task{Run: "second", Read: path, Blocks: first.Blocks})
			command("umount", dir)
			if problems := first.FileError + second.FileError + read.FileError; problems != "" || len(first.Blocks) < 16 {
				t.Fatalf("got %d blocks and %q", len(first.Blocks), problems)
			}
			chunks := chunksOf(t, device.File)
			t.Logf("%d blocks, chunks %s", len(first.Blocks), chunks)
			// btrfs hides where a file is, and ext3 cannot allocate one.
			if _, afterGap, _ := strings.Cut(chunks, "0"); !strings.Contains(afterGap, "D") && (filesystem == "ext4" || filesystem == "xfs") {
				t.Errorf("got the chunks %s, want data after an empty one", chunks)
			}
		})
	}
}

// chunksOf returns a letter for each chunk: 0 for zeros, D for data of the probe, and m for metadata only.
func chunksOf(t *testing.T, path string) string {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	letters := bytes.Repeat([]byte("0"), volumeBlocks/chunkBlocks)
	block, zeros := make([]byte, blockSize), make([]byte, blockSize)
	for i := range int64(volumeBlocks) {
		if _, err := file.ReadAt(block, i*blockSize); err != nil {
			t.Fatal(err)
		}
		switch letter := &letters[i/chunkBlocks]; {
		case bytes.Equal(block, zeros):
		case bytes.Contains(block, []byte(blockLabel)):
			*letter = 'D'
		case *letter == '0':
			*letter = 'm'
		}
	}
	return string(letters)
}
