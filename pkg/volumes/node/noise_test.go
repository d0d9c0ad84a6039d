//go:build linux

package node_test

import (
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
)

// noiseSize is small enough to be read whole, and large enough for ext4.
const noiseSize = 8 << 20

// fillWithNoise makes the device that of a new encrypted volume.
func (v *attachedVolume) fillWithNoise(bytes int64) {
	noise := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(noise)
	v.disk.Write(v.T, 0, noise)
}

// plant writes texts at offsets; a negative one counts from the end.
func (v *attachedVolume) plant(bytes int64, texts map[int64]string) {
	for at, text := range texts {
		v.disk.Write(v.T, (at+bytes)%bytes, []byte(text))
	}
}

func (v *attachedVolume) stageEncrypted(kind string) error {
	_, err := v.service.NodeStageVolume(v.Context(), &csi.NodeStageVolumeRequest{
		VolumeId: volumeID, StagingTargetPath: v.staging, VolumeCapability: mountCapability(kind),
		PublishContext: map[string]string{block.PublishEncrypted: "true"},
	})
	return err
}

// atariTable has a disk size, a partition and a list of bad sectors that fit a small device. On a large
// one, random numbers fit.
var atariTable = map[int64]string{0x1c2: "\x00\x00\x33\xb7\x93q7K\x00\x00\x0d\x21\x00\x00\x0a\x4c", 0x1f6: "\x00\x00\x1f\x19\x00\x00\x0c\x62"}

// Each case has the few bytes that blkid checks, which noise has now and then
// (https://github.com/bottlerocket-os/bottlerocket/issues/4855). Later releases of blkid check more of
// some, so only the Atari table must be named.
func TestNoise_WeakSignaturesAreFormatted(t *testing.T) {
	for name, texts := range map[string]map[int64]string{
		"atari":    atariTable,
		"dos":      {446: "\x80", 462: "\x00", 478: "\x80", 494: "\x00", 510: "\x55\xaa"},
		"aix":      {0: "\xc9\xc2\xd4\xc1"},
		"ext4":     {0x438: "\x53\xef", 0x460: "\xc2", 0x560: "\x01"},
		"jbd":      {0x438: "\x53\xef", 0x460: "\x08"},
		"jmicron":  {-512: "JM"},
		"bfs":      {0: "\xce\xfa\xad\x1b"},
		"cramfs":   {0: "\x45\x3d\xcd\x28"},
		"xenix":    {2048: "\x2b\x55\x44"},
		"nss":      {4096: "SPB5"},
		"VMFS":     {1 << 20: "\x0d\xd0\x01\xc0"},
		"snapshot": {0: "SnAp"},
		"two":      {0: "\xce\xfa\xad\x1b", 4096: "SPB5"},
	} {
		t.Run(name, func(t *testing.T) {
			w := attachVolume(t, noiseSize)
			w.fillWithNoise(noiseSize)
			w.plant(noiseSize, texts)
			named, _ := exec.CommandContext(t.Context(), "blkid", "-p", w.disk.Path).CombinedOutput()
			if name == "atari" && !strings.Contains(string(named), name) {
				t.Fatalf("blkid finds %q", named)
			}
			want(t, "not encrypted", w.stage(mountCapability("xfs")), codes.FailedPrecondition, "")
			for range 2 { // the second time, blkid must find the new filesystem alone
				if err := w.stageEncrypted("ext4"); err != nil {
					t.Fatalf("%v\nblkid: %s", err, named)
				}
				if err := w.unstage(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// What is there stays, also if nearly all of the device is noise.
func TestNoise_DataIsKept(t *testing.T) {
	table := func(script string) func(w *attachedVolume) {
		return func(w *attachedVolume) {
			w.command("sh", "-c", "printf '"+script+"' | sfdisk -q --wipe never --no-tell-kernel "+w.disk.Path)
		}
	}
	plant := func(texts map[int64]string) func(w *attachedVolume) {
		return func(w *attachedVolume) { w.plant(noiseSize, texts) }
	}
	// Four partitions of a large disk, in a sector whose other bytes stay.
	full := "\x00\x20\x21\x00\x83\xfe\xff\xff\x00\x08\x00\x00\x00\xf8\x3f\x16" + "\x00\xfe\xff\xff\x83\xfe\xff\xff\x00\x08\x40\x16\x00\xf8\x3f\x16" +
		"\x00\xfe\xff\xff\x83\xfe\xff\xff\x00\x08\x80\x2c\x00\xf8\x3f\x16" + "\x00\xfe\xff\xff\x83\xfe\xff\xff\x00\x08\xc0\x42\x00\xf8\x3f\x16\x55\xaa"
	for name, prepare := range map[string]func(w *attachedVolume){
		"one DOS partition":            table(`,,L\n`),
		"four DOS partitions":          plant(map[int64]string{446: full}),
		"GPT":                          table(`label: gpt\n,1M,L\n`),
		"swap":                         func(w *attachedVolume) { w.command("mkswap", w.disk.Path) },
		"a real Atari table":           plant(map[int64]string{0x1c2: "\x00\x00\x40\x00\x01LNX\x00\x00\x00\x02\x00\x00\x30\x00" + strings.Repeat("\x00", 36) + "\x00\x00\x00\x01\x00\x00\x00\x01"}),
		"the magic of LUKS":            plant(map[int64]string{0: "LUKS\xba\xbe\x00\x01"}),
		"LUKS behind a weak signature": plant(map[int64]string{0: "LUKS\xba\xbe\x00\x01", -512: "JM"}),
		"an Ultrix table":              plant(map[int64]string{16384 - 72: "\x57\x29\x03\x00\x01\x00\x00\x00"}),
		"a line of text":               plant(map[int64]string{8192: "the quick brown fox jumps over the lazy dog, once a day"}),
		"a small header":               plant(map[int64]string{0: "DB\x01" + strings.Repeat("\x00", 13)}),
	} {
		t.Run(name, func(t *testing.T) {
			w := attachVolume(t, noiseSize)
			w.fillWithNoise(noiseSize)
			prepare(w)
			w.unchanged(func() { want(t, "stage", w.stageEncrypted("ext4"), codes.FailedPrecondition, "") })
		})
	}
}

// Only blkid can tell this device from a new encrypted volume.
func TestNoise_KeptIfBlkidFails(t *testing.T) {
	w := attachVolume(t, noiseSize)
	w.fillWithNoise(noiseSize)
	w.plant(noiseSize, map[int64]string{0: "LUKS\xba\xbe\x00\x01"})
	w.replaceProgram("blkid", "exit 4")
	w.unchanged(func() { want(t, "stage", w.stageEncrypted("ext4"), codes.Unavailable, "run blkid") })
}

// ext4 is among the weak signatures. A real one is mounted, also if it is full of random bytes.
func TestNoise_FilesystemIsKept(t *testing.T) {
	w := attachVolume(t, noiseSize)
	w.fillWithNoise(noiseSize)
	w.command("mkfs.ext4", "-q", "-E", "nodiscard", "-L", "mine", w.disk.Path)
	if err := w.stageEncrypted("ext4"); err != nil {
		t.Fatal(err)
	}
	if got := w.command("blkid", "-p", "-s", "LABEL", "-o", "value", w.disk.Path); got != "mine" {
		t.Errorf("got the label %q", got)
	}
}

// cinder-csi-plugin does not say whether a volume that it has attached is encrypted.
func TestNoise_UnknownEncryptionIsExplained(t *testing.T) {
	w := attachVolume(t, noiseSize)
	w.fillWithNoise(noiseSize)
	w.unchanged(func() {
		w.publishContext = map[string]string{block.PublishDevice: "/dev/vdb"}
		want(t, "attached by cinder-csi-plugin", w.stage(mountCapability("ext4")), codes.FailedPrecondition, "until it is detached")
		w.publishContext[block.PublishSize] = strconv.Itoa(noiseSize)
		want(t, "known not to be encrypted", w.stage(mountCapability("ext4")), codes.FailedPrecondition, "has data at byte")
	})
}
