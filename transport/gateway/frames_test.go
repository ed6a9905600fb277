package gateway

import (
	"bytes"
	"testing"

	"raftmq/transport/remoting"
)

func TestFramesSurviveTheGrowthOfTheBuffer(t *testing.T) {
	for _, bodies := range [][]int{{10, 10}, {10, firstBufferSize, 10}, {3000, 3000, bufferSize - 500, 10, 3000}} {
		var stream bytes.Buffer
		for i, size := range bodies {
			stream.Write(remoting.AppendFrame(nil, &remoting.Command{Body: bytes.Repeat([]byte{byte(i)}, size)}))
		}
		small := stream.Len() < firstBufferSize
		frames := newFrameReader(nil, &stream)
		for i, want := range bodies {
			size, err := frames.size()
			if err == nil {
				err = frames.read(make([]byte, size), nil)
			}
			if err != nil || !bytes.Equal(frames.cmd.Body, bytes.Repeat([]byte{byte(i)}, want)) {
				t.Fatalf("frame %d of %v has a wrong body of %d bytes: %v", i, bodies, len(frames.cmd.Body), err)
			}
		}
		if small && frames.in.Size() != firstBufferSize {
			t.Errorf("the buffer for %v has %d bytes", bodies, frames.in.Size())
		}
	}
}
