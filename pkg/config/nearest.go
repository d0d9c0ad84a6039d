package config

import "strings"

// Nearest returns the candidate that is most similar to name, or "" if none is.
func Nearest(name string, candidates []string) string {
	if len(name) > maxExcerpt { // too long to be a typo
		return ""
	}
	best, bestDistance := "", max(2, (len(name)+2)/3)+1
	for _, c := range candidates {
		d := distance(strings.ToLower(name), strings.ToLower(c))
		if d < bestDistance && d < len(c) {
			best, bestDistance = c, d
		}
	}
	return best
}

// Misspelled returns the candidate that differs from name by at most two edits, or "".
func Misspelled(name string, candidates []string) string {
	if near := Nearest(name, candidates); near != "" && distance(strings.ToLower(name), strings.ToLower(near)) <= 2 {
		return near
	}
	return ""
}

// distance counts the insertions, deletions, substitutions and swaps of
// neighbours that turn a into b (optimal string alignment).
func distance(a, b string) int {
	s, t := []rune(a), []rune(b)
	rows := make([][]int, len(s)+1)
	for i := range rows {
		rows[i] = make([]int, len(t)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(s); i++ {
		for j := 1; j <= len(t); j++ {
			cost := 1
			if s[i-1] == t[j-1] {
				cost = 0
			}
			d := min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+cost)
			if i > 1 && j > 1 && s[i-1] == t[j-2] && s[i-2] == t[j-1] {
				d = min(d, rows[i-2][j-2]+1)
			}
			rows[i][j] = d
		}
	}
	return rows[len(s)][len(t)]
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
