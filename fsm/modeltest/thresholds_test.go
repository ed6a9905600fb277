package modeltest

import (
	"slices"

	"raftmq/commitlog/store"
)

// largeBody is the size of a large body. One large message fits into the middle value of each threshold of bytes, and
// two do not. A batch of seven fits into a segment.
const largeBody = 900

// thresholds are the limits at which the product takes another path. DESIGN.md lists them. 0 stands for the product's
// own value.
type thresholds struct {
	recentBytes   int // of the log, within which a message counts as in memory
	responseBytes int // of a pull or a receive
	commandBytes  int // of the messages that one command stores again
	unfinished    int // popped messages of a consumer group in a queue
	fileEntries   int // of a file of a consume queue or of the key index
}

var thresholdValues = []values{
	oneOf("1024 1 100000"), oneOf("0 2000 1"), oneOf("0 2000 1"), oneOf("0 5 2"), oneOf("200 8"),
}

// thresholdsOf returns the values of a program's first step of the kind "thresholds". They hold from its start.
func thresholdsOf(p program) thresholds {
	s := step{"thresholds"}
	for _, all := range thresholdValues {
		s = append(s, all[0])
	}
	if i := slices.IndexFunc(p, func(other step) bool { return other[0] == s[0] }); i >= 0 {
		s = p[i]
	}
	return thresholds{s.number(1), s.number(2), s.number(3), s.number(4), s.number(5)}
}

// transfer returns a limit for pulls, of some messages if the program has small responses.
func (t thresholds) transfer(messages int) store.Transfer {
	if t.responseBytes == 0 {
		return store.Transfer{}
	}
	return store.Transfer{Bytes: t.responseBytes, Msgs: messages}
}

// setBodies makes every nth message from now on a large message, or none.
func (w *world) setBodies(s step) { w.largeEvery = s.number(1) }
