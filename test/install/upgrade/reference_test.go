package upgrade_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"underlay/internal/testing/releases"
)

// pages are those of docs/reference that list names which users write down or programs read, with the
// number of names that the baseline has at least. Where sections is true, a name counts within its section.
// hack/docs holds the pages of this build to its code.
var pages = []struct {
	file     string
	sections bool
	least    int
}{
	{"annotations.md", false, 50},
	{"cloud-conf.md", true, 100},
	{"commands.md", true, 40},
	{"csi-flags.md", false, 15},
	{"events.md", true, 25},
	{"flags.md", false, 60},
	{"metrics.md", false, 25},
	{"volume-parameters.md", true, 15},
}

// fixed are the columns in which a word of code may be neither taken away nor added; in others, but for prose,
// none may be taken away.
var (
	fixed = []string{"Default", "Type", "Labels"}
	prose = []string{"Meaning", "What a value calls for", "What it does", "Why"}
)

// corrected are the intended differences from the latest release.
var corrected = []string{
	// That key of cloud.conf is false by default.
	"loadbalancer.openstack.org/keep-floatingip: Default was `false` and is `keep-floatingip`",
	// The driver still accepts it. It had no effect, and is now listed with the flags that cause a warning.
	"--min-resync-period is gone",
}

// TestReference_ReleasedNamesKept checks each flag, key, annotation, parameter, event and metric of the latest release,
// with its default, type and labels, and the values that it takes.
func TestReference_ReleasedNamesKept(t *testing.T) {
	old := t.TempDir()
	released(t, releases.Latest(), old, "docs/reference")
	for _, page := range pages {
		t.Run(page.file, func(t *testing.T) {
			was := names(read(t, filepath.Join(old, "docs", "reference", page.file)), page.sections)
			is := names(read(t, filepath.Join("..", "..", "..", "docs", "reference", page.file)), page.sections)
			if len(was) < page.least {
				t.Errorf("the page of the release has only %d names, want %d: it is not understood", len(was), page.least)
			}
			for _, broken := range missing(was, is) {
				if !slices.Contains(corrected, broken) {
					t.Error(broken)
				}
			}
		})
	}
}

func TestReference_MissingDetected(t *testing.T) {
	const page = "## [A]\n\n| Key | Value | Default | Meaning |\n|---|---|---|---|\n| `one` | one of `x`, `y` | `x` | A \\| b. |\n\n## Event\n\nWarning, on the Node.\n"
	for name, test := range map[string]struct {
		from, to string
		want     int
	}{
		"the same":               {"", "", 0},
		"another meaning":        {"A \\| b.", "C.", 0},
		"one more value":         {"`y`", "`y`, `z`", 0},
		"one value less":         {", `y`", "", 1},
		"another default":        {"| `x` |", "| `y` |", 1},
		"another name":           {"`one`", "`two`", 1},
		"another section":        {"[A]", "[B]", 2},
		"another event":          {"## Event", "## Other", 1},
		"another kind of object": {"the Node", "the Service", 1},
	} {
		got := missing(names(page, true), names(strings.Replace(page, test.from, test.to, 1), true))
		if len(got) != test.want {
			t.Errorf("%s: got %q, want %d", name, got, test.want)
		}
	}
}

func TestReference_EntryCountsAsRow(t *testing.T) {
	was := names("| Annotation | Value | Default |\n|---|---|---|\n| `one` | one of `x`, `y` | `x` |\n", false)
	const entry = "### `one`\n\n- Value: one of `x`,\n  `y`\n- Default: `x`\n"
	if got := missing(was, names(entry, false)); len(got) != 0 {
		t.Errorf("got %q, want nothing missing", got)
	}
	if got := missing(was, names(strings.Replace(entry, "Default: `x`", "Default: `y`", 1), false)); len(got) != 1 {
		t.Errorf("got %q, want the changed default", got)
	}
}

// says is what a page says of a name, by column.
type says map[string]string

var (
	code     = regexp.MustCompile("`([^`]+)`")
	heading  = regexp.MustCompile(`^## (underlay .+|\[.+\]|[A-Z]\w+)$`)
	severity = regexp.MustCompile(`^(Normal|Warning), on the \w+`)
	border   = regexp.MustCompile(`(?:^|[^\\])\|`)
	item     = regexp.MustCompile(`^- (Value|Default): (.*)`)
)

// names are those that a reference page has: the first cell of each row of its tables, and headings that are names.
func names(page string, sections bool) map[string]says {
	found := map[string]says{}
	section := ""
	var columns []string
	var entry says // of the last heading of the third level
	for line := range strings.Lines(strings.ReplaceAll(page, "\n  ", " ")) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "### `"):
			entry = says{}
			found[words(line)[0]] = entry
		case item.MatchString(line) && entry != nil:
			match := item.FindStringSubmatch(line)
			entry[match[1]] = match[2]
		case strings.HasPrefix(line, "## "):
			section = ""
			if match := heading.FindStringSubmatch(line); match != nil && sections {
				section = match[1]
				found[section] = says{}
			}
		case severity.MatchString(line) && found[section] != nil:
			found[section]["Severity"] = "`" + severity.FindString(line) + "`"
		case !strings.HasPrefix(line, "|"):
			columns = nil
		case columns == nil:
			columns = cells(line)
		case !strings.HasPrefix(line, "|---"):
			row := cells(line)
			about, within := says{}, section
			if columns[0] == "Section" { // of keys without effect
				within, row, about["Key"] = strings.Trim(row[0], "`"), row[1:], row[1]
			} else {
				for i, column := range columns[1:] {
					about[column] = row[i+1]
				}
			}
			for _, name := range words(row[0]) {
				found[strings.TrimSpace(within+" "+name)] = about
			}
		}
	}
	return found
}

func cells(row string) []string {
	row = border.ReplaceAllStringFunc(row, func(match string) string { return strings.TrimSuffix(match, "|") + "\x00" })
	all := strings.Split(strings.Trim(row, "\x00"), "\x00")
	for i := range all {
		all[i] = strings.TrimSpace(all[i])
	}
	return all
}

func words(text string) []string {
	var all []string
	for _, match := range code.FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

// missing says what is no longer there, or is no longer the same.
func missing(was, is map[string]says) []string {
	var all []string
	for name, before := range was {
		now, found := is[name]
		if !found {
			all = append(all, name+" is gone")
			continue
		}
		for column, text := range before {
			if slices.Contains(prose, column) {
				continue
			}
			old, current := words(text), words(now[column])
			lost := slices.ContainsFunc(old, func(word string) bool { return !slices.Contains(current, word) })
			if lost || slices.Contains(fixed, column) && len(old) != len(current) {
				all = append(all, name+": "+column+" was "+text+" and is "+now[column])
			}
		}
	}
	slices.Sort(all)
	return all
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
