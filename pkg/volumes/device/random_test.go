//go:build linux

package device_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"strings"
	"testing"

	"underlay/internal/testing/skip"
	"underlay/pkg/volumes/device"
)

// noise is what a cipher makes of zeros, the same each time.
func noise(t *testing.T, size int) []byte {
	t.Helper()
	block, err := aes.NewCipher([]byte("a key of 16 byte"))
	if err != nil {
		t.Fatal(err)
	}
	all := make([]byte, size)
	cipher.NewCTR(block, make([]byte, aes.BlockSize)).XORKeyStream(all, all)
	return all
}

// TestNoise: what has any order in it, in any place that is looked at, is not what
// was never written.
func TestIsRandom(t *testing.T) {
	skip.Slow(t)
	const size = 64 << 20
	never := noise(t, size)
	if is, err := device.IsRandom(bytes.NewReader(never), size); err != nil || !is {
		t.Errorf("noise: got %v, %v", is, err)
	}
	counting := make([]byte, 4096)
	for i := range counting {
		counting[i] = byte(i)
	}
	for name, order := range map[string][]byte{
		"zeros": make([]byte, 4096), "ones": bytes.Repeat([]byte{0xff}, 4096), "every byte in turn": counting,
		"text": []byte(strings.Repeat("select id from table; ", 60)), "half a block of zeros": make([]byte, 2048),
	} {
		for _, at := range []int{0, 1 << 20, 8 << 20, 32 << 20, size - 4096} {
			disk := bytes.Clone(never)
			copy(disk[at:], order)
			if is, err := device.IsRandom(bytes.NewReader(disk), size); err != nil || is {
				t.Errorf("%s at %d: got %v, %v", name, at, is, err)
			}
		}
	}
	if is, err := device.IsRandom(sparse{size: size, data: -1, broken: 0}, size); err == nil || is {
		t.Errorf("what cannot be read: got %v, %v", is, err)
	}
}

// Cinder's encryption types may name a cipher in CBC mode, which turns zeros into a pattern.
func TestIsRandom_CBC(t *testing.T) {
	const size = 1 << 20
	block, err := aes.NewCipher([]byte("a key of 16 byte"))
	if err != nil {
		t.Fatal(err)
	}
	never := make([]byte, size)
	for at := 0; at < size; at += 512 {
		iv := binary.LittleEndian.AppendUint64(nil, uint64(at/512))
		cipher.NewCBCDecrypter(block, append(iv, make([]byte, 8)...)).CryptBlocks(never[at:at+512], never[at:at+512])
	}
	written := bytes.Clone(never)
	written[size/2+100] ^= 1
	for name, tc := range map[string]struct {
		content []byte
		want    bool
	}{
		"never written":         {never, true},
		"one bit differs":       {written, false},
		"filled with a pattern": {bytes.Repeat([]byte("0123456789abcdef"), size/16), false},
		"filled with a byte":    {bytes.Repeat([]byte{0xff}, size), false},
	} {
		if got, err := device.IsRandom(bytes.NewReader(tc.content), size); err != nil || got != tc.want {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}
