package tool

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"

	"golang.org/x/sync/semaphore"
)

const (
	// maxBuffered bounds the bytes of lines that were read and not acknowledged.
	maxBuffered = 16 << 20
	// progressEvery is how often the progress is shown.
	progressEvery = 200 * time.Millisecond
	// lastAnswers is how long a command that is interrupted waits for answers.
	lastAnswers = time.Second
)

// line is a line of the input that becomes a message.
type line struct {
	number   int // of the line, from 1
	sequence int // of the message, from 0
	body     string
	// turn chooses the queue: it is the sequence, or the queue that the message was in before.
	turn int
	flag int32
	// properties has a UNIQ_KEY only if the input names it.
	properties []byte
}

// lineProducer hands lines to the senders of a topic's queues by turns.
type lineProducer struct {
	s          *cli.Session
	o          *produceOptions
	properties []byte
	alone      bool // brokers take these messages only one by one
	isParent   bool // the topic has the type LITE
	timeout    time.Duration
	out        io.Writer
	senders    []*queueSender
	room       *semaphore.Weighted // of maxBuffered

	mu      sync.Mutex // guards what follows
	skipped int        // empty lines
	withCR  int        // lines with a carriage return that does not end them
	leftOut []string   // names of properties
	sent    int
	last    int // the last line that was sent
	failure error
	at      int            // the first line that was not sent
	places  map[int]string // verbose: where messages went that wait for earlier ones to be printed, by sequence
	printed int            // verbose: how many messages were
}

func newLineProducer(
	s *cli.Session, o *produceOptions, properties []byte, timeout time.Duration, out io.Writer,
) *lineProducer {
	return &lineProducer{
		s:          s,
		o:          o,
		properties: properties,
		alone:      notInBatches(o),
		timeout:    timeout,
		out:        out,
		room:       semaphore.NewWeighted(maxBuffered),
		places:     map[int]string{},
	}
}

// notInBatches reports whether brokers take such messages only one by one.
func notInBatches(o *produceOptions) bool {
	if strings.HasPrefix(o.topic, "%") || o.delay > 0 || o.at != "" { // "%" begins retry and dead letter topics
		return true
	}
	for _, p := range o.properties {
		name, _, _ := strings.Cut(p, "=")
		if name == "DELAY" || name == "TRAN_MSG" || name == "__STARTDELIVERTIME" || strings.HasPrefix(name, "TIMER_") {
			return true
		}
	}
	return false
}

// run sends all lines. At the first one that cannot be sent, or when ctx ends, it waits for the answers to what is
// under way.
func (p *lineProducer) run(ctx context.Context, in io.Reader) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	sending, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastAnswers, end) })()

	lines, read := make(chan line, 256), make(chan error, 1)
	go func() { // it may wait for input for ever
		defer close(lines)
		read <- p.read(running, in, lines)
	}()
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	var senders sync.WaitGroup
	began, ended := time.Now(), false
	var readErr error
	for !ended && running.Err() == nil {
		select {
		case l, ok := <-lines:
			switch {
			case !ok:
				ended, readErr = true, <-read
			case p.senders == nil:
				if p.first(ctx, l) {
					for _, q := range p.senders {
						senders.Go(func() { q.run(running, sending, stop) })
					}
				} else {
					stop()
				}
			default:
				select {
				case p.senderOf(l).lines <- l:
				case <-running.Done():
				}
			}
		case <-tick.C:
			p.showProgress(time.Since(began))
		case <-running.Done():
		}
	}
	for _, q := range p.senders {
		close(q.lines)
	}
	senders.Wait()
	return p.outcome(ctx, readErr)
}

// senderOf chooses the queue of a lite topic or a priority, because a broker stores a batch in the requested queue.
func (p *lineProducer) senderOf(l line) *queueSender {
	if p.isParent && l.liteTopic() != "" {
		return p.senders[adminclient.QueueOfLiteTopic(l.liteTopic(), len(p.senders))]
	}
	value, _ := record.Property(l.properties, record.PropertyPriority)
	if priority, ok := record.ParsePriority(value); ok {
		first := l.turn % len(p.senders) // Each broker group has all priorities.
		first -= p.senders[first].queue.id
		end := first + 1
		for end < len(p.senders) && p.senders[end].queue.id > 0 {
			end++
		}
		return p.senders[first+int(record.PriorityQueue(priority, int32(end-first)))]
	}
	return p.senders[l.turn%len(p.senders)]
}

// first sends the first message, which shows whether the cluster takes any.
func (p *lineProducer) first(ctx context.Context, l line) bool {
	err := p.s.Begin(ctx, p.timeoutFor(len(l.body)), func(ctx context.Context) error {
		if p.senders == nil {
			queues, err := p.findQueues(ctx, l)
			if err != nil {
				return err
			}
			for _, q := range queues {
				p.senders = append(p.senders, &queueSender{p, q, q.broker, make(chan line, 1024), time.Now()})
			}
		}
		return p.senderOf(l).sendOnce(ctx, []line{l})
	})
	if err != nil {
		p.failed(l.number, err)
	}
	return err == nil
}

// outcome is what run returns.
func (p *lineProducer) outcome(ctx context.Context, readErr error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.failure != nil && p.last > p.at:
		return fmt.Errorf("line %d: %w\nsome lines after it were sent, up to line %d", p.at, p.failure, p.last)
	case p.failure != nil:
		return fmt.Errorf("line %d: %w", p.at, p.failure)
	case readErr != nil:
		return fmt.Errorf("%s: %w", cmp.Or(p.o.file, "standard input"), readErr)
	}
	return ctx.Err()
}

func (p *lineProducer) showProgress(since time.Duration) {
	p.mu.Lock()
	sent := p.sent
	p.mu.Unlock()
	if since > time.Second && sent > 1 {
		p.s.Show("%d messages sent, %.0f per second", sent, float64(sent)/since.Seconds())
	}
}

// read sends the input's lines that become messages, until ctx ends.
func (p *lineProducer) read(ctx context.Context, in io.Reader, lines chan<- line) error {
	r, err := readText(in)
	if err != nil {
		return err
	}
	for number, sequence := 1, 0; ; number++ {
		text, err := r.ReadString('\n')
		l, bad := p.parse(strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r"), number, sequence)
		if bad != nil {
			return fmt.Errorf("line %d: %w", number, bad)
		}
		if l.body != "" {
			if p.room.Acquire(ctx, l.room()) != nil {
				return nil
			}
			select {
			case lines <- l:
				sequence++
			case <-ctx.Done():
				return nil
			}
		} else if text != "" {
			p.count(&p.skipped)
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}

// parse makes a message of a line. It has no body if the line is empty.
func (p *lineProducer) parse(text string, number, sequence int) (line, error) {
	l := line{number: number, sequence: sequence, turn: sequence, properties: p.properties}
	if p.o.input != inputJSON {
		if l.body = text; strings.Contains(text, "\r") {
			p.count(&p.withCR)
		}
		return l, nil
	}
	// Files that were joined have a byte-order mark each.
	if text = strings.TrimSpace(strings.TrimPrefix(text, "\uFEFF")); text == "" {
		return l, nil
	}
	m, err := parseJSONLine(text)
	if err != nil {
		return l, err
	}
	var leftOut []string
	if l.properties, leftOut = m.wire(p.properties, p.o.keepIDs); len(l.properties) > record.MaxPropertiesLen {
		return l, fmt.Errorf("the properties have %d bytes; allowed: %d", len(l.properties), record.MaxPropertiesLen)
	}
	if l.body, l.flag = m.body, m.flag; m.queue >= 0 {
		l.turn = int(m.queue)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leftOut = slices.Compact(slices.Sorted(slices.Values(append(p.leftOut, leftOut...))))
	return l, nil
}

func (l *line) size() int { return len(l.body) + len(l.properties) }

// room is how much of maxBuffered a line takes.
func (l *line) room() int64 { return int64(min(l.size(), maxBuffered)) }

func (p *lineProducer) count(lines *int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*lines++
}

// report prints what was done with the lines.
func (p *lineProducer) report() {
	p.mu.Lock()
	defer p.mu.Unlock()
	result.Set(p.out, result.Fields{"topic": p.o.topic, "sent": p.sent, "skipped": p.skipped})
	skipped := ""
	if p.skipped > 0 {
		skipped = ", " + result.Counted(p.skipped, "empty line") + " skipped"
	}
	p.s.Note("%s sent to %s%s", result.Counted(p.sent, "message"), p.o.topic, skipped)
	if len(p.leftOut) > 0 {
		p.s.Note("properties of an earlier retry, delay or transaction were left out: %s",
			strings.Join(p.leftOut, ", "))
	}
	if p.withCR > 0 {
		p.s.Note("%s with carriage returns inside; if those are line ends, convert them first: tr '\\r' '\\n'",
			result.Counted(p.withCR, "line"))
	}
}

// failed notes that a line cannot be sent.
func (p *lineProducer) failed(number int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure == nil || number < p.at {
		p.failure, p.at = err, number
	}
}

// stored notes messages of one queue that are stored, and where, for --verbose.
func (p *lineProducer) stored(batch []line, place func(i int) string) error {
	for _, l := range batch {
		p.room.Release(l.room())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent += len(batch)
	p.last = max(p.last, batch[len(batch)-1].number)
	if !p.o.verbose {
		return nil
	}
	for i, l := range batch {
		p.places[l.sequence] = place(i)
	}
	w := bufio.NewWriter(p.out)
	for text, ok := p.places[p.printed]; ok; text, ok = p.places[p.printed] {
		_, _ = w.WriteString(text)
		delete(p.places, p.printed)
		p.printed++
	}
	return w.Flush()
}
