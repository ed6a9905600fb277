package broker

import (
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/sql92"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// Bounds of each half of the cache, which starts again when it is full.
const (
	maxCachedFilters = 1024
	maxCachedText    = 1 << 20 // bytes of expressions
)

// filterCache keeps compiled expressions by their text, as consumers that carry their
// expression send the same one with every pull.
type filterCache struct {
	mu           sync.RWMutex
	m            map[string]func(tagsCode int64) bool // nil function: everything matches
	q            map[string]func(properties []byte) bool
	mText, qText int // bytes of their keys
}

// sql compiles an SQL92 expression; the error describes what is wrong.
func (c *filterCache) sql(expression []byte) (func(properties []byte) bool, error) {
	c.mu.RLock()
	match, ok := c.q[string(expression)]
	c.mu.RUnlock()
	if ok {
		return match, nil
	}
	e, err := sql92.Compile(string(expression))
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.q == nil || len(c.q) >= maxCachedFilters || c.qText > maxCachedText {
		c.q, c.qText = map[string]func([]byte) bool{}, 0
	}
	c.qText += len(expression)
	match = e.Match
	c.q[string(expression)] = match
	return match, nil
}

// tag compiles a tag expression; a nil function matches everything.
func (c *filterCache) tag(expression []byte) (func(tagsCode int64) bool, error) {
	c.mu.RLock()
	match, ok := c.m[string(expression)]
	c.mu.RUnlock()
	if ok {
		return match, nil
	}
	match, err := tagMatch(string(expression))
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m == nil || len(c.m) >= maxCachedFilters || c.mText > maxCachedText {
		c.m, c.mText = map[string]func(int64) bool{}, 0
	}
	c.mText += len(expression)
	c.m[string(expression)] = match
	return match, nil
}

func tagMatch(expression string) (func(tagsCode int64) bool, error) {
	f, err := record.ParseTagFilter(expression)
	if err != nil {
		return nil, err
	}
	if f.All() {
		return nil, nil
	}
	return f.Match, nil
}

// isTag reports whether an expression type is the tag filter (RocketMQ ExpressionType.isTagType).
func isTag[T string | []byte](expressionType T) bool {
	return len(expressionType) == 0 || string(expressionType) == remoting.ExpressionTag
}

// isSQL reports whether an expression type is the property filter.
func isSQL[T string | []byte](expressionType T) bool {
	return string(expressionType) == remoting.ExpressionSQL92
}

// noFilter rejects an unknown type of filter, with the text of a RocketMQ broker without property
// filters.
func noFilter[T string | []byte](expressionType T) *answer.Refusal {
	return answer.Refuse(remoting.ResponseSystemError, "The broker does not support consumer to filter message by %s",
		expressionType)
}
