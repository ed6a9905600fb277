package bucket

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestSlowUploadIsNoSilence: an upload may take any time while its bytes move, and ends when they stop.
func TestSlowUploadIsNoSilence(t *testing.T) {
	const silence, step, steps = 10 * time.Second, 256 << 10, 8
	for taken, want := range map[int]error{steps: nil, steps / 2: os.ErrDeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			conn, answered := watched{near, silence}, make(chan error)
			go func() { // HTTP's client waits for the answer from the start.
				_, err := conn.Read(make([]byte, 1))
				answered <- err
			}()
			go func() {
				for range taken {
					time.Sleep(silence * 2 / 3)
					_, _ = io.ReadFull(far, make([]byte, step))
				}
				if taken == steps {
					_, _ = far.Write([]byte{1})
				}
			}()
			n, err := conn.ReadFrom(io.LimitReader(zeros{}, steps*step))
			if answer := <-answered; n != int64(taken*step) || !errors.Is(err, want) || !errors.Is(answer, want) {
				t.Errorf("%d parts are taken: sent %d bytes, error %v; the answer has %v", taken, n, err, answer)
			}
			_ = near.Close()
			time.Sleep(steps * silence) // until the store has ended
		})
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
