package main

import (
	"bytes"
	"cmp"
	"strings"
)

// header begins a Markdown table.
func header(b *bytes.Buffer, titles ...string) {
	b.WriteString("\n")
	row(b, titles...)
	b.WriteString("|" + strings.Repeat("---|", len(titles)) + "\n")
}

// row writes a row of a Markdown table. Only empty cells are padded.
func row(b *bytes.Buffer, cells ...string) {
	for _, c := range cells {
		b.WriteString("|" + cmp.Or(c, " "))
	}
	b.WriteString("|\n")
}

// cell makes a text fit into one cell of a Markdown table.
func cell(text string) string {
	return strings.NewReplacer("|", `\|`, "<", "&lt;", ">", "&gt;").Replace(strings.Join(strings.Fields(text), " "))
}

func codeCell(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func codeList(names []string) string {
	var cells []string
	for _, name := range names {
		cells = append(cells, codeCell(name))
	}
	return strings.Join(cells, ", ")
}
