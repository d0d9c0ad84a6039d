package explain

import (
	"regexp"
	"slices"
	"strings"

	"underlay/internal/text"
)

// maxExitError bounds, in bytes, what is quoted from a termination message.
const maxExitError = 400

var (
	// fatalLine matches how Cobra, the package flag, klog and the Go runtime report the error that ends a program.
	fatalLine = regexp.MustCompile(`^(Error: |panic: |fatal error: |F\d{4} |flag (provided but not defined|needs an argument)|invalid (boolean )?value )|"command failed"`)
	// errorLine matches an error in klog's text or JSON format.
	errorLine = regexp.MustCompile(`^E\d{4} |^\{.*"err":`)
	// nonErrorLine matches log lines that are not errors, and the indented lines of a usage text or a stack trace.
	nonErrorLine = regexp.MustCompile(`^([IW]\d{4} |\{"ts":|\s)`)
	// linePrefix matches the start of an error line, which is removed because it has no useful information and may differ
	// between replicas.
	linePrefix = regexp.MustCompile(`^(Error: |[EF]\d{4} [^\]]*\] )`)
	// secretValue matches a flag or a setting that has the name of a credential, with its value.
	secretValue = regexp.MustCompile(`(?i)((?:password|passcode|secret|token|api.?key)(?:\s*=\s*|\\?":\s*))(?:(\\?")[^"]*(")|[^\s"]+)`)
	// flagError matches the errors of the packages flag and pflag.
	flagError = regexp.MustCompile(`unknown (shorthand )?flag|flag (provided but not defined|needs an argument)|bad flag syntax|for (".*" )?flag`)
)

// exitError returns the line of a termination message that says why the program has ended, or "". With
// FallbackToLogsOnError the message is the end of the log, where a usage text or a stack trace may follow that line.
func exitError(message string) string {
	lines := strings.Split(strings.TrimRight(text.Redact(message), " \r\n\t"), "\n")
	at := lastMatch(lines, fatalLine)
	if last := len(lines) - 1; at < 0 && !nonErrorLine.MatchString(lines[last]) {
		at = last
	}
	if at < 0 {
		at = lastMatch(lines, errorLine)
	}
	if at < 0 {
		return ""
	}
	line := linePrefix.ReplaceAllString(lines[at], "")
	if start, continues := strings.CutSuffix(line, "<"); continues { // klog's form of a value with several lines
		value, _, _ := strings.Cut(strings.Join(lines[at+1:], "\n"), "\n >")
		line = start + strings.TrimSpace(value)
	}
	return text.Fit(secretValue.ReplaceAllString(oneLine(line), "${1}${2}"+text.Mask+"${3}"), maxExitError)
}

// lastMatch returns the index of the last line that matches, or -1.
func lastMatch(lines []string, form *regexp.Regexp) int {
	for at, line := range slices.Backward(lines) {
		if form.MatchString(line) {
			return at
		}
	}
	return -1
}
