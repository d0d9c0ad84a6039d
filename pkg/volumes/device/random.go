package device

import (
	"bytes"
	"io"
	"os"
	"slices"
)

// IsRandom reports whether everything that FirstData reads looks like unwritten blocks of an
// encrypted device. Those are decrypted zeros: with XTS, random bytes; with CBC, one random pattern
// over and over. Filesystems, partition tables, databases and text have order somewhere. Fewer than
// one in a million unwritten devices fail the tests by chance.
func IsRandom(r io.ReaderAt, size int64) (bool, error) {
	random, repeated := true, true
	var pattern []byte
	err := eachPart(r, size, func(_ int64, part []byte) bool {
		for block := range slices.Chunk(part, int(4*kib)) {
			random = random && isUniform(block) && !hasRepeatedByte(block) && !hasText(block)
		}
		if pattern == nil {
			pattern = cbcPattern(part)
		}
		for sector := range slices.Chunk(part, sectorSize) {
			repeated = repeated && len(pattern) > 0 && bytes.HasSuffix(sector, pattern)
		}
		return random || repeated
	})
	return (random || repeated) && err == nil, err
}

// HasRandomData opens a device and calls IsRandom. It returns false if the device cannot be read.
func HasRandomData(d Disk) bool {
	f, err := os.Open(d.Path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	size, err := sizeOf(f)
	if err != nil {
		return false
	}
	noise, _ := IsRandom(f, size)
	return noise
}

const (
	sectorSize  = 512
	cipherBlock = 16
)

// cbcPattern returns the bytes with which every sector would end if part were zeros that were decrypted with CBC. In
// that case all cipher blocks are the same, except the first of each sector, which depends on the sector number. It
// returns nil if the block is too regular to come from a cipher, such as zeros or a fill byte.
func cbcPattern(part []byte) []byte {
	if len(part) < sectorSize {
		return nil
	}
	block := part[cipherBlock : 2*cipherBlock]
	distinct := slices.Compact(slices.Sorted(slices.Values(block)))
	// A device that was filled with a pattern has it at the start of a sector too.
	if len(distinct) < cipherBlock/2 || bytes.Equal(part[:cipherBlock], block) && bytes.HasPrefix(part[sectorSize:], block) {
		return nil
	}
	return bytes.Repeat(block, sectorSize/cipherBlock-1)
}

// isUniform is Pearson's chi-squared test for evenly distributed bytes. The statistic has a mean of
// 255 and a standard deviation of 22.6. One in 10^10 random blocks deviates by more than eight of
// them.
func isUniform(block []byte) bool {
	const mean, most = 255, 8 * 22.6
	var counts [256]int
	for _, b := range block {
		counts[b]++
	}
	expected, statistic := float64(len(block))/256, 0.0
	for _, n := range counts {
		statistic += (float64(n) - expected) * (float64(n) - expected) / expected
	}
	return statistic > mean-most && statistic < mean+most
}

// hasRepeatedByte reports whether one value occurs 12 times within 64 bytes. That is the size of a DOS
// partition table, which fdisk writes without changing the bytes around it: too little for isUniform.
// In random bytes this happens at one in 10^14 positions.
func hasRepeatedByte(block []byte) bool {
	const window, most = 64, 12
	var counts [256]uint8
	for i, b := range block {
		if i >= window {
			counts[block[i-window]]--
		}
		if counts[b]++; counts[b] == most {
			return true
		}
	}
	return false
}

// hasText reports whether 48 bytes in a row are ASCII. In random bytes this happens at one in 10^14
// positions.
func hasText(block []byte) bool {
	const length = 48
	run := 0
	for _, b := range block {
		// Without a branch, which would be mispredicted for every other byte.
		if run = (run + 1) * int(^b>>7); run == length {
			return true
		}
	}
	return false
}
