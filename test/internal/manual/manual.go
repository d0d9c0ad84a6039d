// Package manual finds the Kubernetes manifests that the documents show, so that tests check what users copy.
package manual

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// Manifest is one object in a code block.
type Manifest struct {
	*unstructured.Unstructured
	// Place is the page, from the top of the tree, and the line at which the block begins.
	Place string
	// File is the example that the block names in its first line, or "".
	File string
}

func (m Manifest) String() string { return fmt.Sprintf("%s: %s %s", m.Place, m.GetKind(), m.GetName()) }

// placeholders are what a page tells its reader to replace, with a value for each.
var placeholders = strings.NewReplacer("LOAD_BALANCER_ID", "7c1e4b9a-3f52-4d86-b0a7-5e9d2c8f1a64")

var (
	codeBlock = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")
	separator = regexp.MustCompile(`(?m)^---$`)
	hereDoc   = regexp.MustCompile(`(?ms)<<'?EOF'?$(.*?)^EOF$`)
	example   = regexp.MustCompile(`^# (examples/\S+)\n`)
	hasKind   = regexp.MustCompile(`(?m)^apiVersion:`)
)

// Manifests returns the objects of the README and of all pages in docs. It ends the test at YAML that cannot be read.
func Manifests(t testing.TB, root string) []Manifest {
	t.Helper()
	tree := os.DirFS(root)
	var all []Manifest
	for _, top := range []string{"README.md", "docs"} {
		err := fs.WalkDir(tree, top, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".md" {
				return err
			}
			text, err := fs.ReadFile(tree, name)
			if err != nil {
				return err
			}
			found, err := Parse(name, string(text))
			all = append(all, found...)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// Parse returns the objects of one page: those in blocks marked as yaml, and in here-documents of other blocks.
func Parse(name, text string) ([]Manifest, error) {
	var all []Manifest
	for _, at := range codeBlock.FindAllStringSubmatchIndex(text, -1) {
		indent, language, code := text[at[2]:at[3]], text[at[4]:at[5]], text[at[6]:at[7]]
		code = strings.ReplaceAll("\n"+code, "\n"+indent, "\n")[1:]
		place := fmt.Sprintf("%s:%d", name, 1+strings.Count(text[:at[0]], "\n"))
		file := ""
		if named := example.FindStringSubmatch(code); named != nil {
			file = named[1]
		}
		objects, err := Objects(yamlOf(language, code))
		if err != nil {
			return nil, fmt.Errorf("read the block at %s: %w", place, err)
		}
		for _, object := range objects {
			all = append(all, Manifest{Unstructured: object, Place: place, File: file})
		}
	}
	return all, nil
}

func yamlOf(language, code string) string {
	if language == "yaml" {
		return code
	}
	var documents []string
	for _, found := range hereDoc.FindAllStringSubmatch(code, -1) {
		if hasKind.MatchString(found[1]) {
			documents = append(documents, found[1])
		}
	}
	return strings.Join(documents, "\n---\n")
}

// Objects returns the documents of a YAML stream that have an apiVersion. Others, such as a chart's values, are only read.
func Objects(stream string) ([]*unstructured.Unstructured, error) {
	var all []*unstructured.Unstructured
	for _, document := range separator.Split(placeholders.Replace(stream), -1) {
		text, err := yaml.YAMLToJSONStrict([]byte(document))
		if err != nil {
			return nil, fmt.Errorf("parse YAML: %w", err)
		}
		if !hasKind.MatchString(document) {
			continue
		}
		object := &unstructured.Unstructured{}
		if err := object.UnmarshalJSON(text); err != nil {
			return nil, fmt.Errorf("parse object: %w", err)
		}
		all = append(all, object)
	}
	return all, nil
}
