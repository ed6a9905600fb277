package remoting

import (
	"errors"
	"testing"
)

func FuzzProgressBodies(f *testing.F) {
	f.Add([]byte(`{"offsetTable":{"t@g":{0:7,1:8}}}`))
	f.Add([]byte(`{"offsetTable":{3:12}}`))
	f.Add([]byte(`{"timingCount":{"t":{"count":2,"timeStamp":1}}}`))
	f.Add([]byte(`{"mqTable":{{"brokerName":"b","queueId":1,"topic":"t"}:{"commitOffset":5}}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, into := range []interface{ Decode([]byte) error }{
			new(ConsumerOffsets), new(DelayOffsets), new(TimerMetrics), new(ConsumerProgress),
		} {
			if err := into.Decode(body); err != nil && !errors.Is(err, ErrBody) {
				t.Errorf("%T: %v", into, err)
			}
		}
	})
}
