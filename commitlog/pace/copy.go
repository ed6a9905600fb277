package pace

import "sync"

const (
	// CopyRate is the bytes per second of each pass of a job that copies the commit log.
	CopyRate = 64 << 20
	// lead is how many times as fast as the log grows a copy must be.
	lead = 3
	// maxCredit limits how long a copy may be too slow because it was fast before, and the reverse.
	maxCredit = 16 << 20
)

// Copy decides whether a job rests that passes over a commit log, to copy it or to free it. The job rests only while
// the log grows, and only as long as the job gains on its end. The zero Copy is ready for use by any goroutine.
type Copy struct {
	mu      sync.Mutex
	logEnd  int64
	growing bool
	credit  int64 // bytes by which the copy was faster than it must be
}

// Note records that so many bytes are done, and where the log ended at that moment.
func (c *Copy) Note(bytes int, logEnd int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var grown int64
	if c.logEnd > 0 {
		grown = max(logEnd-c.logEnd, 0)
	}
	c.logEnd = logEnd
	c.growing = grown > 0
	c.credit = min(max(c.credit+int64(bytes)-lead*grown, -maxCredit), maxCredit)
}

// Job returns the pace of the copy, which follows the later calls of Note.
func (c *Copy) Job() Job { return Job{Rate: CopyRate, Late: c.hurries} }

func (c *Copy) hurries() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.growing || c.credit < 0
}
