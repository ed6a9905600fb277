package raftnode

import (
	"cmp"
	"math"
	"time"
)

// A synchronous sender sends again as soon as it has its answer. If the next entry leaves at that moment, it lacks all
// senders that were just answered: they form groups that take turns, and each message waits for two commits. Waiting
// for them saves entries, and with them syncs and wake-ups on every node. But it also leaves the senders idle during
// the commit, and it only delays those that send on a schedule. No rule tells these cases apart in advance, so the
// leader tries both ways from time to time and keeps the faster one.
const (
	// An entry waits in steps. A step is as long as a commit, within these bounds.
	shortestStep, longestStep = time.Millisecond, 5 * time.Millisecond
	// maxSteps is how long an entry waits at most.
	maxSteps = 8

	// windowEntries is how many entries one measurement has. The first warmEntries after a change are left out.
	windowEntries = 32
	warmEntries   = 2
	// idleAfter is a time between two entries after which a measurement begins again.
	idleAfter = 100 * time.Millisecond
	// maxMisses is how many waits in a window may end without the senders that were expected.
	maxMisses = windowEntries / 4
	// minCommands is the mean size of an entry below which senders are too few to be told from a schedule.
	minCommands = 4
	// minGain is how much faster waiting must be.
	minGain = 1.05

	// The pause between two trials grows while they change nothing. It grows further when the commands never stop
	// coming, because such a trial delays them by a whole wait.
	firstPause    = 100 * time.Millisecond
	longestPause  = 32 * firstPause
	pauseOfStream = time.Minute
)

// everyone is the size that the first entry waits for whenever waiting is turned on. Synchronous senders then stop
// coming, and the entry tells how many they are.
const everyone = math.MaxInt

// gathering decides whether the next entry waits for senders that were just answered. It has no clock and no lock of
// its own.
type gathering struct {
	on     bool // entries wait
	trial  bool // on is only being tried
	window window
	before float64 // commands per second in the window before the trial
	gain   float64 // throughput with waiting, of that without, as a moving average of the trials
	step   time.Duration
	pause  time.Duration
	next   time.Time // no trial begins earlier

	want  int       // the next entry waits for so many commands; 0 if it does not wait
	since time.Time // when it began to wait
	seen  int       // the commands that it had at the last check
}

// window is a measurement of throughput.
type window struct {
	warm                      int // entries that are still to be left out
	began, last               time.Time
	entries, commands, misses int
}

// settled notes that an entry of so many commands was answered, and that others wait for the next one. idle says that
// no entry is in flight or full. It returns true if the next entry waits: call check after a step then.
func (g *gathering) settled(now time.Time, answered, waiting int, idle bool) bool {
	was := g.on
	g.measure(now, answered, idle)
	if !g.on || !idle {
		return false
	}
	senders := answered + waiting
	want := senders - senders/16 // The slowest take the next entry, and some commands were sent only once.
	if !was {
		want = everyone
	}
	if want <= max(waiting, 1) {
		return false
	}
	g.want, g.since, g.seen = want, now, waiting
	return true
}

// holds reports whether the next entry must still wait when it has so many commands.
func (g *gathering) holds(commands int) bool { return commands < g.want }

// check ends the wait if no command has come since the last check, or if its time is over. It returns true if the wait
// continues: call it again after a step then.
func (g *gathering) check(now time.Time, waiting int) bool {
	switch {
	case !g.holds(waiting):
		return false
	case waiting > g.seen && now.Sub(g.since) < maxSteps*g.step:
		g.seen = waiting
		return true
	case g.want != everyone:
		g.window.misses++
	case waiting > g.seen:
		g.giveUp(now)
	}
	g.want = 0
	return false
}

// left notes that an entry was handed to Raft. A full one does not wait.
func (g *gathering) left(now func() time.Time) {
	if g.want == everyone {
		g.giveUp(now())
	}
	g.want = 0
}

// giveUp turns waiting off because the commands did not stop coming: they do not depend on the answers.
func (g *gathering) giveUp(now time.Time) {
	pause := firstPause // Waiting was faster a moment ago, so the senders may just have been slow.
	if g.trial {
		pause = min(4*g.pause, pauseOfStream)
	}
	g.choose(now, false, pause)
}

// measure counts an entry, and decides at the end of a window.
func (g *gathering) measure(now time.Time, commands int, idle bool) {
	w := &g.window
	// A time without commands would make the way without waiting look slow.
	if w.warm > 0 || w.began.IsZero() || !g.on && now.Sub(w.last) > idleAfter {
		*w = window{warm: max(w.warm-1, 0), began: now, last: now}
		return
	}
	w.last, w.entries, w.commands = now, w.entries+1, w.commands+commands
	if w.entries < windowEntries && w.misses <= maxMisses {
		return
	}
	rate := float64(w.commands) / now.Sub(w.began).Seconds()
	if !g.on {
		g.step = min(max(now.Sub(w.began)/time.Duration(w.entries), shortestStep), longestStep)
	}
	useless := w.misses > maxMisses || w.commands < minCommands*w.entries
	switch {
	case g.on && useless:
		g.choose(now, false, g.longerPause())
	case g.trial && g.on:
		g.judge(now, rate/g.before)
	case g.trial:
		g.judge(now, g.before/rate)
	case useless || !idle || now.Before(g.next):
		*w = window{began: now, last: now}
	default:
		g.on, g.trial, g.before, *w = !g.on, true, rate, window{warm: warmEntries}
	}
}

// judge ends a trial that has measured this gain of waiting. One trial decides little, since a busy machine's speed
// changes from one window to the next.
func (g *gathering) judge(now time.Time, gain float64) {
	gain = min(max(gain, 0.5), 2)
	g.gain = (3*cmp.Or(g.gain, gain) + gain) / 4
	on, pause := g.gain > minGain, firstPause
	if on != g.on && on == (gain > minGain) { // The trial has confirmed the choice before it.
		pause = g.longerPause()
	}
	g.choose(now, on, pause)
}

func (g *gathering) longerPause() time.Duration { return min(2*g.pause, longestPause) }

// choose keeps one way until the pause is over.
func (g *gathering) choose(now time.Time, on bool, pause time.Duration) {
	g.on, g.trial, g.pause = on, false, max(pause, firstPause)
	g.next, g.window = now.Add(g.pause), window{warm: warmEntries}
}
