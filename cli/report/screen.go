package report

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fatih/color"
	"golang.org/x/term"

	"underlay/internal/text"
)

// Screen prints the progress of a long command as lines that can be scrolled back. On a terminal, the
// last line shows the current step.
type Screen struct {
	out           io.Writer
	live, colored bool
	width         int

	mu          sync.Mutex
	now         string // the last line; "" for none
	since       time.Time
	lastPrinted time.Time // without a terminal: when the status was last written out
	frame       int
	closed      chan struct{}
	ticker      sync.WaitGroup
}

// wipe empties the line that the cursor is on.
const wipe = "\r\033[K"

const frames = "⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏"

var inkSpinner = []color.Attribute{color.FgCyan}

// defaultScreenWidth is assumed where no terminal tells its width.
const defaultScreenWidth = 100

// NewScreen returns the screen for a writer, which may be a terminal.
func NewScreen(out io.Writer, noColor bool) *Screen {
	file, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) || os.Getenv("TERM") == "dumb" {
		return startScreen(&Screen{out: out, width: defaultScreenWidth})
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil || width <= 20 {
		width = defaultScreenWidth
	}
	return NewTerminalScreen(out, Page{Width: width, Colored: !noColor && os.Getenv("NO_COLOR") == ""})
}

// NewStatusScreen returns a screen on stderr for a command that prints its result to stdout. It redraws its last line
// only if both are terminals, because a program such as tee could print into that line at any time.
func NewStatusScreen(stdout, stderr io.Writer) *Screen {
	if terminalWidth(stdout) == 0 {
		return startScreen(&Screen{out: stderr, width: defaultScreenWidth})
	}
	return NewScreen(stderr, false)
}

// NewTerminalScreen returns the screen for a terminal with the width and the colors of a page.
func NewTerminalScreen(out io.Writer, p Page) *Screen {
	return startScreen(&Screen{out: out, live: true, colored: p.Colored, width: p.Width})
}

func startScreen(s *Screen) *Screen {
	s.closed = make(chan struct{})
	s.ticker.Go(s.tick)
	return s
}

// Width returns the number of columns.
func (s *Screen) Width() int { return s.width }

// tick keeps the last line alive: on a terminal it moves; elsewhere it is
// written out when something takes long, so that nobody wonders.
func (s *Screen) tick() {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-s.closed:
			return
		case <-ticker.C:
			s.mu.Lock()
			s.frame++
			switch {
			case s.now == "":
			case s.live:
				s.draw()
			case time.Since(s.since) > 2*time.Second && time.Since(s.lastPrinted) > 10*time.Second:
				s.lastPrinted = time.Now()
				s.write(fmt.Sprintf("   … %s", s.now))
			}
			s.mu.Unlock()
		}
	}
}

// Close ends the output. It must be called.
func (s *Screen) Close() {
	s.Status("")
	close(s.closed)
	s.ticker.Wait()
}

// draw paints the last line; the lock is held.
func (s *Screen) draw() {
	runes := []rune(frames)
	text := []rune(s.now)
	if room := s.width - 12; len(text) > room {
		text = append(text[:room-1], '…')
	}
	s.put(wipe+" %s %s %s", s.Paint(inkSpinner, string(runes[s.frame%len(runes)])), s.Paint(InkFaint, string(text)),
		s.Paint(InkFaint, Seconds(time.Since(s.since))))
}

// Status sets the current step; "" is none.
func (s *Screen) Status(now string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now == "" || now == "" {
		s.since, s.lastPrinted = time.Now(), time.Time{}
	}
	s.now = text.Line(now)
	switch {
	case !s.live:
	case now == "":
		s.put(wipe)
	default:
		s.draw()
	}
}

// Line writes one line above the last one, as it is: the caller cleans the text of others.
func (s *Screen) Line(text string) { s.Above(func() { s.write(text) }) }

// Above calls write while the last line is removed, so that write can print whole lines to the same terminal. write must
// not call a method of the screen.
func (s *Screen) Above(write func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.live && s.now != "" {
		s.put(wipe)
	}
	write()
	if s.live && s.now != "" {
		s.draw()
	}
}

// foldedLine is Line, folded to the width of a terminal.
func (s *Screen) foldedLine(text string) {
	if s.live {
		text = fold(text, s.width)
	}
	s.Line(text)
}

// write writes one line; the lock is held.
func (s *Screen) write(text string) { s.put("%s\n", strings.TrimRight(text, " ")) }

// put writes to the terminal; one that is gone is no reason to stop the work.
func (s *Screen) put(format string, args ...any) { _, _ = fmt.Fprintf(s.out, format, args...) }

// Paint returns a text in a color, if the screen has colors.
func (s *Screen) Paint(ink []color.Attribute, text string) string {
	if !s.colored || text == "" {
		return text
	}
	c := color.New(ink...)
	c.EnableColor()
	return c.Sprint(text)
}

// Step does one thing that may take a while, then writes one line about it.
// say changes what the last line shows in the meantime.
func (s *Screen) Step(label string, do func(say func(string)) (detail string, err error)) error {
	began := time.Now()
	say := func(text string) { s.Status(label + ": " + text) }
	s.Status(label)
	detail, err := do(say)
	s.Status("")
	if err != nil {
		s.foldedLine(fmt.Sprintf(" %s %s", s.Paint(InkError, "✗"), label))
		return err
	}
	took := ""
	if elapsed := time.Since(began); elapsed > 100*time.Millisecond {
		took = "  " + s.Paint(InkFaint, Seconds(elapsed))
	}
	s.foldedLine(fmt.Sprintf(" %s %-*s %s%s", s.Paint(InkOK, "✓"), labelWidth, label, detail, took))
	return nil
}

// labelWidth fits the longest label.
const labelWidth = 25

// Note writes a remark.
func (s *Screen) Note(text string) { s.Prose("   ", InkFaint, text) }

// Done writes a result.
func (s *Screen) Done(text string) {
	s.Line(" " + s.Paint(InkOK, "✓") + strings.TrimPrefix(s.folded("   ", text), "  "))
}

// Prose writes words behind a lead, on as many lines of the terminal as they need.
// What a user copies is no prose: a terminal folds it so that it stays one line.
func (s *Screen) Prose(lead string, ink []color.Attribute, text string) {
	folded := s.folded(lead, text)
	s.Line(lead + s.Paint(ink, strings.TrimPrefix(folded, lead)))
}

func (s *Screen) folded(lead, text string) string {
	p := &Page{}
	if s.live {
		p.Width = s.width
	}
	return p.Wrap(lead, text)
}

// Cut shortens a text in its middle where the line behind so many columns has no room.
func (s *Screen) Cut(text string, behind int) string {
	if !s.live {
		return text
	}
	return Shorten(text, max(s.width-1-behind, 12))
}

// Quote shows the end of a log.
func (s *Screen) Quote(text string) {
	for line := range strings.SplitSeq(text, "\n") {
		s.Note("│ " + line)
	}
}

// Failure ends the current step, and writes an error with all its lines.
func (s *Screen) Failure(err error) {
	s.Status("")
	for i, line := range strings.Split(err.Error(), "\n") {
		if i == 0 {
			s.foldedLine(" " + s.Paint(InkError, "✗ "+text.Line(line)))
		} else {
			s.foldedLine("   " + text.Line(line))
		}
	}
}

// Seconds returns a duration as a Screen shows it, such as 1.5s.
func Seconds(d time.Duration) string { return fmt.Sprintf("%.1fs", d.Seconds()) }
