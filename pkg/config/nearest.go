package config

import (
	"math/bits"
	"slices"
	"strings"
)

// Nearest returns the candidate that is most similar to name, or "" if none is.
func Nearest(name string, candidates []string) string {
	return nearestWithin(name, candidates, max(2, (len(name)+2)/3))
}

// Misspelled returns the candidate that differs from name by at most two edits, or "".
func Misspelled(name string, candidates []string) string { return nearestWithin(name, candidates, 2) }

func nearestWithin(name string, candidates []string, edits int) (best string) {
	if len(name) > maxExcerpt { // too long to be a typo
		return ""
	}
	name = strings.ToLower(name)
	for _, c := range candidates {
		if d := distance(name, strings.ToLower(c), edits); d <= edits && d < len(c) {
			best, edits = c, d-1
		}
	}
	return best
}

// distance counts the insertions, deletions, substitutions and swaps of neighbours that turn a into b (optimal string
// alignment). If the count exceeds limit, the result may be any number above limit.
func distance(a, b string, limit int) int {
	// An edit changes the length by at most one, and removes at most one letter.
	if max(len(a)-len(b), len(b)-len(a)) > limit || bits.OnesCount32(letterSet(a)&^letterSet(b)) > limit {
		return limit + 1
	}
	width := len(b) + 1
	rows := slices.Grow(make([]int, 0, 3*maxNameLength), 3*width)[:3*width]
	older, previous, row := rows[:width], rows[width:2*width], rows[2*width:]
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		older, previous, row = previous, row, older
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(previous[j]+1, row[j-1]+1, previous[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], older[j-2]+1)
			}
		}
	}
	return row[len(b)]
}

// letterSet has one bit set for each letter in text. Other characters share the bits.
func letterSet(text string) (set uint32) {
	for i := range len(text) {
		set |= 1 << (text[i] % 32)
	}
	return set
}

// suggest returns the key that name probably means: a synonym or a similar name, or "".
func (s *Section) suggest(name string) string {
	if key, ok := s.Synonyms[strings.ToLower(name)]; ok {
		return key
	}
	if key := s.variable(name); key != nil {
		return key.Name
	}
	return Nearest(name, s.keyNames())
}

// keyNames lists the keys that are not retired.
func (s *Section) keyNames() []string {
	var names []string
	for i := range s.Keys {
		if s.Keys[i].Retired == "" {
			names = append(names, s.Keys[i].Name)
		}
	}
	return names
}

// sectionWithKey returns another section with a key of this name, or "".
func sectionWithKey(not *Section, name string) string {
	for i := range sections {
		if &sections[i] != not && sections[i].key(name) != nil {
			return sections[i].Name
		}
	}
	return ""
}
