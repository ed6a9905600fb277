package record

import (
	"regexp"
	"strings"
	"testing"
)

func TestLegalNameIsWhatRefusalsSay(t *testing.T) {
	pattern := regexp.MustCompile(NamePattern)
	for c := range 256 {
		if name := []byte{'a', byte(c), 'z'}; LegalName(name) != pattern.Match(name) {
			t.Errorf("LegalName(%q) is %v", name, LegalName(name))
		}
	}
	if LegalName("") {
		t.Error("an empty name is legal")
	}
}

func TestLongestGroupHasARetryTopic(t *testing.T) {
	group := strings.Repeat("g", MaxGroupLen)
	if !ValidGroup(group) || !ValidTopic(RetryPrefix+group) {
		t.Error("the longest group or its retry topic is refused")
	}
	if ValidGroup(group+"g") || ValidTopic(RetryPrefix+group+"g") {
		t.Error("a longer name is accepted")
	}
}

func TestRealQueue(t *testing.T) {
	topic, queueID, ok := RealQueue(AppendRealQueue([]byte("TAGS\x01a"), []byte("orders"), 7))
	if string(topic) != "orders" || queueID != 7 || !ok {
		t.Errorf("got %q, %d, %v", topic, queueID, ok)
	}
	for _, props := range []string{"", "REAL_TOPIC\x01t", "REAL_QID\x011", "REAL_TOPIC\x01t\x02REAL_QID\x01x",
		"REAL_TOPIC\x01t\x02REAL_QID\x01-1", "REAL_TOPIC\x01t\x02REAL_QID\x012000000",
		"REAL_TOPIC\x01../t\x02REAL_QID\x011"} {
		if _, _, ok := RealQueue([]byte(props)); ok {
			t.Errorf("%q names a queue", props)
		}
	}
}
