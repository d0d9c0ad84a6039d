// Package config reads cloud.conf: read, default, validate, with every problem
// reported at once.
//
// Every section and key is declared once, in keys_*.go. Reading, defaulting,
// checking, masking and the reference page (hack/docs) follow from
// those declarations; nothing else knows the name of a key.
//
// How a file becomes a Config:
//
//	decode.go       bytes → text
//	lines.go        text → logical lines; gcfg parses each of them
//	sections.go     lines → sections with their values; unknown names, repeats
//	clouds.go,
//	fallback.go     clouds.yaml and OS_* variables fill what [Global] leaves out
//	convert.go      values → typed fields, with their defaults
//	auth.go,
//	oidc.go,
//	files.go,
//	combinations.go what the fields mean together
//	settings.go     the effective settings, and where each one comes from
//
// The parser is gopkg.in/gcfg.v1, which stops at the first error and reports no line numbers for values. It is
// therefore given one logical line at a time: gcfg still decides what a value is, and one bad line does not hide the
// next.
package config
