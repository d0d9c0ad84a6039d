package migration

import (
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
)

// Program is one of the two programs that Underlay replaces, by the name of its command.
type Program string

// The programs.
const (
	ControllerManager Program = "openstack-cloud-controller-manager"
	Driver            Program = "cinder-csi-plugin"
)

// path is where Underlay's image has the program.
func (p Program) path() string { return "/bin/" + string(p) }

// is reports whether a word of a command line is the program.
func (p Program) is(word string) bool {
	return word == string(p) || strings.HasPrefix(word, "/") && path.Base(word) == string(p)
}

// shells read a script from an argument. The image of the controller manager has none.
var shells = []string{"sh", "bash", "ash", "dash"}

// words are how a container starts: its command and args.
type words struct{ command, args []string }

func (w words) all() []string { return slices.Concat(w.command, w.args) }

// script is the one that a shell is given; "" without a shell.
func (w words) script() string {
	all := w.all()
	if len(all) < 3 || !slices.Contains(shells, path.Base(all[0])) {
		return ""
	}
	for i, word := range all[1 : len(all)-1] {
		if strings.HasPrefix(word, "-") && !strings.HasPrefix(word, "--") && strings.HasSuffix(word, "c") {
			return all[i+2]
		}
	}
	return ""
}

// start is how a container starts a program.
type start struct {
	// args are those of the program itself, with their variables as Kubernetes writes them.
	args []string
	// rest is what a shell script does beside starting the program, a line each.
	rest []string
	// direct: nothing but the program is started, at the path that Underlay's image has.
	direct bool
}

// read finds the program in the container's command and args. Without a command, the image's entrypoint runs and all
// words are arguments.
func (p Program) read(w words) (start, error) {
	if script := w.script(); script != "" {
		return p.readScript(script)
	}
	all := w.all()
	if at := slices.IndexFunc(all, p.is); at >= 0 {
		return start{args: all[at+1:], direct: at == 0 && all[0] == p.path()}, nil
	}
	if len(all) > 0 && !strings.HasPrefix(all[0], "-") {
		if at := slices.IndexFunc(all, func(word string) bool { return strings.HasPrefix(word, "-") }); at > 0 {
			return start{args: all[at:]}, nil // the program by another name
		}
		return start{}, nil
	}
	return start{args: all}, nil
}

// errScript is a script that cannot be written as a plain command.
var errScript = errors.New("its shell script cannot be converted to a command without a shell")

// inspectingCommands are commands that name a program and do not start it.
var inspectingCommands = []string{"[", "[[", "test", "echo", "printf", "ls", "chmod", "cp", "which", "type", "command"}

// readScript finds the program's own command in a script.
func (p Program) readScript(script string) (start, error) {
	var found *start
	var rest, assigned []string
	for _, command := range commands(script) {
		at := slices.IndexFunc(command.words, p.is)
		if at < 0 || found != nil || slices.ContainsFunc(command.words[:at], func(word string) bool { return slices.Contains(inspectingCommands, word) }) {
			rest = append(rest, command.text)
			for _, word := range command.words {
				if name, _, assigns := strings.Cut(word, "="); assigns && found == nil {
					assigned = append(assigned, "$("+name+")")
				}
			}
			continue
		}
		own := func(word string) bool {
			return slices.ContainsFunc(assigned, func(name string) bool { return strings.Contains(word, name) })
		}
		if command.dynamic || p == ControllerManager && slices.ContainsFunc(command.words, own) { // the driver's image has a shell
			return start{}, errScript
		}
		found = &start{args: command.words[at+1:]}
	}
	if found == nil {
		return start{}, errScript
	}
	found.rest = slices.DeleteFunc(rest, func(text string) bool {
		return strings.HasPrefix(text, "set -") || slices.Contains([]string{"then", "else", "fi", "do", "done"}, text)
	})
	return *found, nil
}

// simpleCommand is one command of a script.
type simpleCommand struct {
	text  string
	words []string
	// dynamic: a word depends on what only a shell can know.
	dynamic bool
}

// variable is a shell's variable whose value the container's environment has.
var variable = regexp.MustCompile(`\$\{([A-Za-z_][A-Za-z0-9_]*)\}|\$([A-Za-z_][A-Za-z0-9_]*)`)

// kubernetesVariable is what Kubernetes fills in before a shell sees it.
var kubernetesVariable = regexp.MustCompile(`\$\([A-Za-z_][A-Za-z0-9_.-]*\)`)

// commands splits a script at line ends and at ; & and |, outside of quotes.
func commands(script string) []simpleCommand {
	s := splitter{runes: []rune(strings.ReplaceAll(script, "\\\n", " "))}
	for s.at < len(s.runes) {
		s.next()
	}
	s.endCommand()
	return s.all
}

// splitter reads a script as a shell does, as far as words go.
type splitter struct {
	runes  []rune
	at     int
	all    []simpleCommand
	now    simpleCommand
	text   strings.Builder // of the command
	word   strings.Builder
	inWord bool
	quote  rune
	// inRedirect: what follows tells where output goes.
	inRedirect bool
}

func (s *splitter) endWord() {
	if s.inWord && !s.inRedirect {
		s.now.words = append(s.now.words, s.word.String())
	}
	s.inRedirect = s.inRedirect && !s.inWord // one word names the file
	s.word.Reset()
	s.inWord = false
}

func (s *splitter) endCommand() {
	s.endWord()
	if s.now.text = strings.Join(strings.Fields(s.text.String()), " "); s.now.text != "" {
		s.all = append(s.all, s.now)
	}
	s.text.Reset()
	s.now, s.inRedirect = simpleCommand{}, false
}

func (s *splitter) add(text string) {
	s.word.WriteString(text)
	s.inWord = true
}

// next reads one character, or what belongs together.
func (s *splitter) next() {
	from, r := s.at, s.runes[s.at]
	s.at++
	switch {
	case s.quote != 0:
		s.quoted(r)
	case strings.ContainsRune("\n;&|", r):
		s.endCommand()
		return
	case strings.ContainsRune(" \t\r", r):
		s.endWord()
	case r == '#' && !s.inWord:
		for s.at < len(s.runes) && s.runes[s.at] != '\n' {
			s.at++
		}
		return
	case r == '>' || r == '<':
		if strings.Trim(s.word.String(), "0123456789") == "" {
			s.word.Reset()
			s.inWord = false
		}
		s.endWord()
		s.inRedirect = true
		if s.at < len(s.runes) && s.runes[s.at] == '&' {
			s.at++
		}
	case r == '"' || r == '\'':
		s.quote, s.inWord = r, true
	default:
		s.quoted(r)
	}
	s.text.WriteString(string(s.runes[from:s.at]))
}

// quoted reads a character that is part of a word, within quotes or not.
func (s *splitter) quoted(r rune) {
	switch {
	case r == s.quote:
		s.quote = 0
	case s.quote == '\'':
		s.add(string(r))
	case r == '\\' && s.at < len(s.runes):
		s.add(string(s.runes[s.at]))
		s.at++
	case r == '$':
		written, length, plain := expansion(string(s.runes[s.at-1:]))
		s.now.dynamic = s.now.dynamic || !plain
		s.at += length - 1
		s.add(written)
	case r == '`':
		s.now.dynamic = true
	default:
		s.add(string(r))
	}
}

// expansion reads a variable at the beginning of a text, and writes it as Kubernetes
// does. What is more than a variable is not plain.
func expansion(text string) (written string, length int, plain bool) {
	if at := kubernetesVariable.FindStringIndex(text); at != nil && at[0] == 0 {
		return text[:at[1]], len([]rune(text[:at[1]])), true
	}
	if at := variable.FindStringSubmatchIndex(text); at != nil && at[0] == 0 {
		name := variable.FindStringSubmatch(text)
		return "$(" + name[1] + name[2] + ")", at[1], true
	}
	return "$", 1, false
}

// wordsOf are those of a container.
func wordsOf(c *v1.Container) words { return words{command: c.Command, args: c.Args} }

// expand fills in $(NAME) as the kubelet does: what is not known stays, and $$ is a $.
func expand(text string, known func(name string) (string, bool)) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '$' || i+1 == len(text) {
			b.WriteByte(text[i])
			continue
		}
		switch text[i+1] {
		case '$':
			b.WriteByte('$')
			i++
		case '(':
			end := strings.IndexByte(text[i:], ')')
			if end < 0 {
				b.WriteByte('$')
				continue
			}
			if value, ok := known(text[i+2 : i+end]); ok {
				b.WriteString(value)
			} else {
				b.WriteString(text[i : i+end+1])
			}
			i += end
		default:
			b.WriteByte('$')
		}
	}
	return b.String()
}
