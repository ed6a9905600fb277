package result

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

const (
	barWidth = 16
	// redrawEvery is how often a bar is drawn at most.
	redrawEvery = 100 * time.Millisecond
	// The time left follows the speed of the last half to whole speedWindow, once that was measured for measureFor.
	speedWindow, measureFor = 30 * time.Second, time.Second
	// A line is drawn with wrapping switched off, because a wrapped line could not be erased.
	eraseLine, noWrap, wrap = "\r\x1b[K", "\x1b[?7l", "\x1b[?7h"
)

// Bar shows on a terminal how far a long step is, and the time that is left. A nil Bar shows nothing. It is not safe
// for concurrent use.
type Bar struct {
	out   io.Writer
	title string
	unit  func(int64) string

	drawn        time.Time // zero while the line is empty
	inLine       bool      // other output has begun a line
	older, newer sample
}

type sample struct {
	at   time.Time
	done int64
}

// NewBar returns a bar if w is a terminal that can erase a line, and otherwise nil. unit formats an amount.
func NewBar(w io.Writer, title string, unit func(int64) string) *Bar {
	if !IsTerminal(w) || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return &Bar{out: w, title: title, unit: unit}
}

// Number is the unit of a bar that counts things.
func Number(n int64) string { return fmt.Sprint(n) }

// Set shows how much is done.
func (b *Bar) Set(done, total int64) {
	if b.due() && total > 0 {
		b.draw(b.line(time.Now(), done, total))
	}
}

// Wait shows a step of which the time that is left is known.
func (b *Bar) Wait(left, total time.Duration) {
	if b.due() && total > 0 {
		b.draw(b.head(int64(total-left), int64(total)) + ", " + timeLeft(left))
	}
}

// Erase removes the bar. Call it before other output and at the end.
func (b *Bar) Erase() {
	if b != nil && !b.drawn.IsZero() {
		fmt.Fprint(b.out, eraseLine)
		b.drawn = time.Time{}
	}
}

// Above returns a writer to w that erases the bar first, for output while the bar is shown.
func (b *Bar) Above(w io.Writer) io.Writer {
	if b == nil || !IsTerminal(w) {
		return w
	}
	return above{b, w}
}

type above struct {
	bar *Bar
	w   io.Writer
}

func (a above) Write(p []byte) (int, error) {
	if a.bar.Erase(); len(p) > 0 {
		a.bar.inLine = p[len(p)-1] != '\n'
	}
	return a.w.Write(p)
}

func (b *Bar) due() bool { return b != nil && !b.inLine && time.Since(b.drawn) >= redrawEvery }

func (b *Bar) draw(line string) {
	fmt.Fprint(b.out, eraseLine+noWrap+line+wrap)
	b.drawn = time.Now()
}

func (b *Bar) head(done, total int64) string {
	share := min(max(float64(done)/float64(total), 0), 1)
	full := int(share * barWidth)
	return fmt.Sprintf("%s [%s%s] %3d%%", b.title, strings.Repeat("#", full), strings.Repeat("-", barWidth-full),
		int(share*100))
}

func (b *Bar) line(now time.Time, done, total int64) string {
	switch here := (sample{now, done}); {
	case b.older.at.IsZero() || done < b.newer.done: // the step begins, or begins again
		b.older, b.newer = here, here
	case now.Sub(b.newer.at) >= speedWindow/2:
		b.older, b.newer = b.newer, here
	}
	text := fmt.Sprintf("%s %s of %s", b.head(done, total), b.unit(min(done, total)), b.unit(total))
	took, did := now.Sub(b.older.at), done-b.older.done
	if took < measureFor || did <= 0 {
		return text
	}
	left := min(float64(took)*float64(max(total-done, 0))/float64(did), float64(999*time.Hour))
	return text + ", " + timeLeft(time.Duration(left))
}

func timeLeft(d time.Duration) string {
	if d >= time.Hour {
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s") + " left"
	}
	return (max(d, 0) + time.Second - 1).Truncate(time.Second).String() + " left"
}
