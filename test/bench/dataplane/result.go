//go:build linux

package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"underlay/test/internal/flannel"
)

// result is all that a run found out.
type result struct {
	Machine string  `json:"machine"`
	Flannel string  `json:"flannel"`
	Rounds  []round `json:"rounds"`

	planes []plane
}

// round is one visit to one plane.
type round struct {
	Plane  string             `json:"plane"`
	Values map[string]float64 `json:"values"`
}

// rounds visits the planes in turns, so that what changes with time meets all.
func (c *cluster) rounds(ctx context.Context, s settings) (result, error) {
	r := result{Machine: describeMachine(), Flannel: flannel.Version, planes: c.planes}
	for n := range s.rounds {
		for _, p := range c.planes {
			say := func(what string) { c.say(fmt.Sprintf("round %d of %d, %s: %s", n+1, s.rounds, p.name, what)) }
			say("setting up")
			if err := p.install(ctx, c); err != nil {
				return r, fmt.Errorf("install %s: %w", p.name, err)
			}
			values, err := c.measure(ctx, p, s.seconds, say)
			if err != nil {
				return r, err
			}
			r.Rounds = append(r.Rounds, round{Plane: p.name, Values: values})
			if err := p.remove(ctx, c); err != nil {
				return r, fmt.Errorf("remove %s: %w", p.name, err)
			}
		}
	}
	return r, nil
}

// describeMachine says what the figures depend on.
func describeMachine() string {
	var name unix.Utsname
	kernel := "unknown"
	if unix.Uname(&name) == nil {
		release, _, _ := strings.Cut(unix.ByteSliceToString(name.Release[:]), "-")
		kernel = release[:max(strings.LastIndex(release, "."), 0)] // the builds of one version measure alike
	}
	model := runtime.GOARCH
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		if _, after, found := strings.Cut(string(info), "model name\t: "); found {
			model, _, _ = strings.Cut(after, "\n")
		}
	}
	return fmt.Sprintf("%d x %s, Linux %s", runtime.NumCPU(), model, kernel)
}

// spread is the least, the middle and the greatest of some values.
type spread struct{ least, middle, most float64 }

func (r result) spread(plane string, m metric) spread {
	var values []float64
	for _, round := range r.Rounds {
		if round.Plane == plane {
			values = append(values, round.Values[m.name])
		}
	}
	if len(values) == 0 {
		return spread{}
	}
	slices.Sort(values)
	half := len(values) / 2
	middle := values[half]
	if len(values)%2 == 0 {
		middle = (values[half-1] + values[half]) / 2
	}
	return spread{values[0], middle, values[len(values)-1]}
}

// table is the result for people, at most 100 columns wide.
func (r result) table() string {
	const mostColumns = 3
	columns := len(r.planes)
	if columns > mostColumns {
		columns = 2
	}
	var blocks []string
	for planes := range slices.Chunk(r.planes, columns) {
		blocks = append(blocks, r.block(planes))
	}
	return strings.Join(blocks, "\n") + fmt.Sprintf("%d rounds of each, in turns; %s\n", len(r.Rounds)/len(r.planes), r.Machine)
}

// block has a column for each of the planes.
func (r result) block(planes []plane) string {
	var text strings.Builder
	width := 60 / len(planes)
	row := func(head string, cell func(plane) string) {
		fmt.Fprintf(&text, "%-40s", head)
		for _, p := range planes {
			fmt.Fprintf(&text, "%*s", width, cell(p))
		}
		text.WriteString("\n")
	}
	three := func(a, b, c string) string { return fmt.Sprintf(" %s %*s %*s", a, width*4/15, b, width*4/15, c) }
	row("", func(p plane) string { return p.title })
	row("", func(plane) string { return three("min", "med", "max") })
	for _, m := range metrics {
		row(m.row, func(p plane) string {
			s := r.spread(p.name, m)
			return three(figure(s.least), figure(s.middle), figure(s.most))
		})
	}
	return text.String()
}

// figure has three digits that count.
func figure(value float64) string {
	if value == 0 {
		return "0"
	}
	digits := max(0, 2-int(math.Floor(math.Log10(math.Abs(value)))))
	return strconv.FormatFloat(value, 'f', digits, 64)
}
