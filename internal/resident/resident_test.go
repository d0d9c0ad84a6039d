package resident

import (
	"slices"
	"testing"
)

const smaps = `00400000-019f8000 r-xp 00000000 fe:00 17     /bin/my program
Rss:               20064 kB
Anonymous:             0 kB
019f8000-03268000 r--p 015f8000 fe:00 17     /bin/my program
Anonymous:            12 kB
03268000-03333000 rw-p 02e68000 fe:00 17     /bin/my program
Anonymous:             0 kB
04000000-05000000 r--p 00000000 00:00 0
Anonymous:             0 kB
05000000-06000000 r-xp 00000000 fe:00 18     /usr/bin/my program
Anonymous:             0 kB
0600000g-07000000 r-xp 00000000 fe:00 17     /bin/my program
Anonymous:             0 kB
`

func TestCleanSpans_OnlyUnwrittenPagesOfTheProgram(t *testing.T) {
	if got, want := cleanSpans(smaps, "/bin/my program"), []span{{0x400000, 0x19f8000}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func FuzzCleanSpans(f *testing.F) {
	f.Add(smaps)
	f.Fuzz(func(t *testing.T, text string) {
		for _, s := range cleanSpans(text, "/bin/my program") {
			if s.start >= s.end {
				t.Errorf("got the span %x", s)
			}
		}
	})
}
