package manual_test

import (
	"slices"
	"strings"
	"testing"

	"underlay/test/internal/manual"
)

// page has ~ in place of each backtick.
const page = `# A page

~~~yaml
# examples/two.yaml
apiVersion: v1
kind: Service
metadata: {name: first}
---
apiVersion: v1
kind: Pod
metadata: {name: second}
~~~

1. In a list:

   ~~~sh
   kubectl apply -f - <<EOF
   apiVersion: v1
   kind: Secret
   metadata: {name: third}
   EOF
   ~~~

~~~yaml
kind: Deployment # a chart's value
~~~
`

func TestParse(t *testing.T) {
	found, err := manual.Parse("a.md", strings.ReplaceAll(page, "~", "`"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range found {
		got = append(got, m.String()+" "+m.File)
	}
	want := []string{"a.md:3: Service first examples/two.yaml", "a.md:3: Pod second examples/two.yaml", "a.md:16: Secret third "}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParse_RefusesFaultyYAML(t *testing.T) {
	for _, code := range []string{"a: 1\na: 2", "a: [", "apiVersion: v1\nmetadata: {name: no-kind}"} {
		if _, err := manual.Parse("a.md", "```yaml\n"+code+"\n```\n"); err == nil || !strings.Contains(err.Error(), "a.md:1") {
			t.Errorf("%q: got %v, want an error with its place", code, err)
		}
	}
}
