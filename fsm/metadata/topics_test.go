package metadata

import (
	"maps"
	"testing"

	"raftmq/commitlog/record"
)

func TestAttributesThatOthersReadAreStoredInOneSpelling(t *testing.T) {
	var topic Topic
	for name, value := range map[string]string{record.RetentionAttribute: "120m", record.KeepUnreadAttribute: "TRUE"} {
		if err := topic.SetAttribute(name, value); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string]string{record.RetentionAttribute: "2", record.KeepUnreadAttribute: "true"}
	if got := topic.Attributes(); !maps.Equal(got, want) {
		t.Errorf("the attributes are %v, want %v", got, want)
	}
}
