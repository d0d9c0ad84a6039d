package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// figures are all that was measured.
type figures struct {
	// Binary is the size of the driver's file, in MiB.
	Binary     float64     `json:"binary_mib"`
	Volumes    int         `json:"volumes"`
	Attaches   int         `json:"attaches"`
	Memory     []memory    `json:"memory"`
	Operations []operation `json:"operations"`
	// WithSidecars are the operations on a number of PVCs, Claims, through Kubernetes and the sidecars.
	Claims       int         `json:"pvcs"`
	WithSidecars []operation `json:"with_sidecars"`
}

// forgetTimes leaves out how long things took, and the processor time.
func (f *figures) forgetTimes() {
	for i := range f.Memory {
		f.Memory[i].CPU = 0
	}
	for i := range f.Operations {
		f.Operations[i].Seconds = 0
	}
	for i := range f.WithSidecars {
		f.WithSidecars[i].Seconds = 0
	}
}

// text is for people.
func (f figures) text() string {
	var b strings.Builder
	if len(f.Operations) > 0 {
		b.WriteString(f.driverText() + "\n")
	}
	b.WriteString(operationsText(f.sidecarsTitle(), f.WithSidecars))
	return b.String()
}

func (f figures) sidecarsTitle() string { return fmt.Sprintf("Operation on %d PVCs", f.Claims) }

func (f figures) driverText() string {
	var b strings.Builder
	fmt.Fprintf(&b, "The driver's file has %.1f MiB.\n\n%-20s %-42s %8s %8s %8s %8s\n", f.Binary, "", "MiB of memory", "in all", "Anon", "Peak", "CPU s/min")
	for _, m := range f.Memory {
		fmt.Fprintf(&b, "%-20s %-42s %8.1f %8.1f %8.1f %8s\n", m.Service, m.When, m.Resident, m.Own, m.Peak, m.perMinute())
	}
	return b.String() + "\n" + operationsText("", f.Operations)
}

func operationsText(title string, operations []operation) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-36s %-10s %8s %8s %8s\n", title, "cloud", "reads", "writes", "seconds")
	for _, o := range operations {
		fmt.Fprintf(&b, "%-36s %-10s %8d %8d %8s\n", o.Name, o.Pace, o.Reads, o.Writes, o.took())
	}
	return b.String()
}

// perMinute is empty where it was not measured.
func (m memory) perMinute() string {
	if m.CPU == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", m.CPU)
}

// took is empty where it was not measured.
func (o operation) took() string {
	if o.Seconds == 0 {
		return ""
	}
	return fmt.Sprintf("%.1f", o.Seconds)
}

// timed reports whether it is known how long things took.
func (f figures) timed() bool {
	return slices.ContainsFunc(slices.Concat(f.Operations, f.WithSidecars), func(o operation) bool { return o.Seconds > 0 })
}

// markdown is for the page of the documentation: one row an operation, with the
// paces beside each other, and no columns of times where they are not known.
func (f figures) markdown() string {
	if len(f.Operations) == 0 {
		return f.sidecarsMarkdown()
	}
	return f.driverMarkdown() + "\n" + f.sidecarsMarkdown()
}

func (f figures) sidecarsMarkdown() string {
	return markdownOperations(f.sidecarsTitle(), f.WithSidecars, f.timed())
}

func (f figures) driverMarkdown() string {
	head, timed := []string{"Service", "When", "Resident, MiB", "Anonymous, MiB", "Peak, MiB"}, f.timed()
	if timed {
		head = append(head, "CPU seconds per minute")
	}
	var rows [][]string
	for _, m := range f.Memory {
		row := []string{m.Service, m.When, mib(m.Resident), mib(m.Own), mib(m.Peak)}
		if timed {
			row = append(row, m.perMinute())
		}
		rows = append(rows, row)
	}
	return fmt.Sprintf("The binary size is %.1f MiB.\n\n%s\n%s", f.Binary, markdownTable(2, head, rows), markdownOperations("Operation", f.Operations, timed))
}

func mib(n float64) string { return fmt.Sprintf("%.0f", n) }

func markdownOperations(title string, operations []operation, timed bool) string {
	head := []string{title}
	for _, p := range paces {
		head = append(head, "Reads, writes ("+p.name+" cloud)")
		if timed {
			head = append(head, "Seconds")
		}
	}
	var rows [][]string
	for _, o := range operations {
		at := slices.IndexFunc(rows, func(row []string) bool { return row[0] == o.Name })
		if at < 0 {
			at, rows = len(rows), append(rows, []string{o.Name})
		}
		rows[at] = append(rows[at], fmt.Sprintf("%d, %d", o.Reads, o.Writes))
		if timed {
			rows[at] = append(rows[at], o.took())
		}
	}
	return markdownTable(1, head, rows)
}

// markdownTable is a table whose columns are figures but for the first ones.
func markdownTable(words int, head []string, rows [][]string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s |\n|%s%s\n", strings.Join(head, " | "), strings.Repeat("---|", words), strings.Repeat("---:|", len(head)-words))
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
	}
	return b.String()
}

// The marks between which a page has the tables.
const (
	tablesBegin   = "<!-- figures: make bench-volumes -->\n"
	sidecarsBegin = "<!-- figures: make bench-volumes, with sidecars -->\n"
	tablesEnd     = "<!-- end of figures -->\n"
)

// writeInto replaces the tables of a page that were measured.
func (f figures) writeInto(page string) error {
	if len(f.Operations) > 0 {
		if err := writeBetween(page, tablesBegin, f.driverMarkdown()); err != nil {
			return err
		}
	}
	return writeBetween(page, sidecarsBegin, f.sidecarsMarkdown())
}

// writeBetween puts tables between the mark begin and the next end mark of a page.
func writeBetween(page, begin, tables string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, begins := strings.Cut(string(text), begin)
	_, after, ends := strings.Cut(rest, tablesEnd)
	if !begins || !ends {
		return errors.New(page + " has not the two marks between which the tables are")
	}
	return os.WriteFile(page, []byte(before+begin+"\n"+tables+"\n"+tablesEnd+after), 0o644)
}
