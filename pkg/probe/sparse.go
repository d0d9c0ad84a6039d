package probe

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
)

const (
	blockSize = 1 << 20
	// chunkBlocks is the number of blocks in a chunk, which is the unit in which Cinder's Ceph backup driver copies a
	// volume: 128 MiB (backup_ceph_chunk_size).
	chunkBlocks = 128
	// volumeBlocks is the size, in blocks, of the volumes that underlay verify creates. A sparse file is no larger.
	volumeBlocks = 1024
	// blockStride is the distance between the written blocks of a chunk.
	blockStride = 16
)

// emptyChunks are the numbers of the device's chunks that get no data. On a volume of 1 GiB, ext4 has no metadata in
// chunks 2 and 6, and XFS has none in chunk 5. So with either filesystem, the volume has a chunk of zeros with data
// before and after it.
var emptyChunks = []int64{2, 5, 6}

// extent is a part of a file that is contiguous on the device, in bytes.
type extent struct{ inFile, onDevice, length int64 }

// chooseBlocks returns the numbers of the file's blocks that are to be written.
func chooseBlocks(extents []extent) []int64 {
	var blocks []int64
	for _, e := range extents {
		for block := (e.inFile + blockSize - 1) / blockSize; (block+1)*blockSize <= e.inFile+e.length; block++ {
			// A block of the file may overlap two blocks of the device. Checking the first is enough, because the second is
			// in the same chunk if the first is chosen.
			onDevice := (e.onDevice + block*blockSize - e.inFile) / blockSize
			if onDevice%blockStride == 0 && !slices.Contains(emptyChunks, onDevice/chunkBlocks) {
				blocks = append(blocks, block)
			}
		}
	}
	return blocks
}

// writeSparse writes the blocks in t.Blocks to the file t.Write. If t.Blocks is empty, it allocates the file and
// chooses the blocks itself. It returns the numbers of the written blocks.
func (t *Task) writeSparse() (blocks []int64, err error) {
	file, err := os.OpenFile(t.Write, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Sync(), file.Close()) }()
	if blocks = t.Blocks; len(blocks) == 0 {
		extents := allocate(file)
		if len(extents) == 0 { // the filesystem decides where the blocks go
			extents = []extent{{length: volumeBlocks * blockSize}}
		}
		blocks = chooseBlocks(extents)
	}
	if len(blocks) == 0 {
		return nil, fmt.Errorf("found no room for %s", t.Write)
	}
	for i, block := range blocks {
		if _, err := file.WriteAt(t.contentOf(i, block), block*blockSize); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}

// compareSparse returns an error unless each block in t.Blocks has the content that writeSparse writes for t.Run.
func (t *Task) compareSparse() error {
	file, err := os.Open(t.Read)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // nothing was written
	var differences []string
	actual := make([]byte, blockSize)
	for i, block := range t.Blocks {
		switch _, err := file.ReadAt(actual, block*blockSize); {
		case errors.Is(err, io.EOF):
			differences = append(differences, fmt.Sprintf("at %d MiB the file has ended", block))
		case err != nil:
			return err
		case !bytes.Equal(actual, t.contentOf(i, block)):
			differences = append(differences, fmt.Sprintf("at %d MiB it has %s", block, t.describeBlock(actual, block)))
		}
	}
	if len(differences) > 0 {
		return fmt.Errorf("%d of %d blocks of %s differ; %s", len(differences), len(t.Blocks), t.Read, differences[0])
	}
	return nil
}

// contentOf returns the content of the task's i-th block.
func (t *Task) contentOf(i int, block int64) []byte {
	if t.Zeros && i%2 == 1 {
		return make([]byte, blockSize)
	}
	return blockContent(t.Run, block)
}

const blockLabel = "probe block "

// blockContent returns the content of one block. It begins with a line that names the block and the run, and the rest is
// pseudo-random so that it cannot be compressed.
func blockContent(run string, block int64) []byte {
	header := fmt.Appendf(nil, "%s%d of %s\n", blockLabel, block, run)
	content := make([]byte, blockSize)
	_, _ = rand.NewChaCha8(sha256.Sum256(header)).Read(content) // it never fails
	copy(content, header)
	return content
}

// describeBlock describes, for a message, what a block contains instead of the expected content.
func (t *Task) describeBlock(actual []byte, block int64) string {
	header, _, _ := bytes.Cut(actual, []byte("\n"))
	origin, labeled := strings.CutPrefix(string(header), blockLabel)
	number, run, _ := strings.Cut(origin, " of ")
	from, err := strconv.ParseInt(number, 10, 64)
	switch {
	case bytes.Count(actual, []byte{0}) == len(actual):
		return "zeros"
	case !labeled || err != nil || !bytes.Equal(actual, blockContent(run, from)):
		return "damaged data"
	case from != block:
		return fmt.Sprintf("the data that was written at %d MiB", from)
	}
	return "data that was written at another time"
}
