package gateway

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

func quietPair(t *testing.T) (near, far net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer listener.Close()
	near, err = net.Dial("tcp", listener.Addr().String())
	must(err)
	far, err = listener.Accept()
	must(err)
	t.Cleanup(func() { _ = errors.Join(near.Close(), far.Close()) })
	return quiet(near), quiet(far)
}

func TestQuietSocketCarriesMoreThanItsBuffers(t *testing.T) {
	near, far := quietPair(t)
	sent := make([]byte, 12<<20)
	_, _ = rand.Read(sent) // It never fails.
	go func() {
		defer near.Close()
		_, _ = near.Write(sent) // An error shows as missing bytes.
	}()
	got, err := io.ReadAll(far)
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes have arrived: %v", len(got), len(sent), err)
	}
}

func TestQuietSocketReportsErrors(t *testing.T) {
	near, far := quietPair(t)
	buffer := make([]byte, 1)
	must(near.SetReadDeadline(time.Now()))
	if _, err := near.Read(buffer); !errors.Is(err, os.ErrDeadlineExceeded) || !isSilence(err) {
		t.Errorf("after the deadline: %v", err)
	}
	resetOnClose(near)
	must(near.Close())
	if _, err := near.Write(buffer); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after closing: %v", err)
	}
	if _, err := far.Read(buffer); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("after a reset: %v", err)
	}
}

func TestQuietSocketReadsNothingIntoAnEmptyBuffer(t *testing.T) {
	near, _ := quietPair(t)
	if n, err := near.Read(nil); n != 0 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
}
