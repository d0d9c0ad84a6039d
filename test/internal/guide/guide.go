// Package guide reads the code blocks of the pages in docs/how-to, so that tests run what users copy. Its own tests run
// the steps that concern a node, and check that every block that a test refers to exists.
package guide

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Root is the top of the source tree, from a package directly below test.
const Root = "../../.."

// Blocks returns the code blocks between a heading of a page and the next heading, each as its commands: lines without
// indentation, with continued lines joined. It ends the test if there is none.
func Blocks(t testing.TB, page, heading string) [][]string {
	t.Helper()
	return BlocksOf(t, filepath.Join(Root, "docs/how-to", page), heading)
}

// BlocksOf is Blocks for a page at any path.
func BlocksOf(t testing.TB, page, heading string) [][]string {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var blocks [][]string
	inSection, inBlock := false, false
	for line := range strings.Lines(strings.ReplaceAll(string(content), "\\\n", "")) {
		switch text := strings.TrimSpace(line); {
		case strings.HasPrefix(text, "```"):
			if inBlock = !inBlock; inBlock && inSection {
				blocks = append(blocks, nil)
			}
		case inBlock && inSection:
			blocks[len(blocks)-1] = append(blocks[len(blocks)-1], text)
		case !inBlock && strings.HasPrefix(line, "#"):
			inSection = strings.TrimLeft(text, "# ") == heading
		}
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no code under %q", page, heading)
	}
	return blocks
}

// Block returns the first of Blocks that contains a text.
func Block(t testing.TB, page, heading, containing string) string {
	t.Helper()
	return BlockOf(t, filepath.Join(Root, "docs/how-to", page), heading, containing)
}

// BlockOf is Block for a page at any path.
func BlockOf(t testing.TB, page, heading, containing string) string {
	t.Helper()
	for _, block := range BlocksOf(t, page, heading) {
		if text := strings.Join(block, "\n") + "\n"; strings.Contains(text, containing) {
			return text
		}
	}
	t.Fatalf("%s has no code with %q under %q", page, containing, heading)
	return ""
}

// Code returns the blocks of one language between a heading of the page at a path and the next heading, as they are
// written. It ends the test if there is none.
func Code(t testing.TB, page, heading, language string) []string {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	inSection, inBlock, wanted := false, false, false
	for line := range strings.Lines(string(content)) {
		switch {
		case strings.HasPrefix(line, "```"):
			inBlock = !inBlock
			if wanted = inSection && strings.TrimSpace(line) == "```"+language; wanted {
				blocks = append(blocks, "")
			}
		case wanted:
			blocks[len(blocks)-1] += line
		case !inBlock && strings.HasPrefix(line, "#"):
			inSection = strings.Trim(line, "# \n") == heading
		}
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no %s code under %q", page, language, heading)
	}
	return blocks
}
