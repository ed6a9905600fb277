package importer

import (
	"encoding/json"
	"maps"
	"testing"
)

func TestTopicsKeepTheirRetention(t *testing.T) {
	var file object
	if err := json.Unmarshal([]byte(`{"topicConfigTable":{
		"A":{"attributes":{"reserve.time":"12","message.type":"FIFO"}},
		"B":{"attributes":{"reserve.time":"-1"}}}}`), &file); err != nil {
		t.Fatal(err)
	}
	var got rocketTables
	if err := got.readTopics(file); err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(got.topics["A"].Attributes(), map[string]string{"reserve.time": "12", "message.type": "FIFO"}) ||
		len(got.topics["B"].Attributes()) > 0 || len(got.retentions) != 1 {
		t.Errorf("%+v, reported: %q", got.topics, got.retentions)
	}
}
