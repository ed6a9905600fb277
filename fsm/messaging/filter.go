package messaging

import (
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/sql92"
)

// Filter selects the messages of a subscription. The zero value selects all.
type Filter struct {
	Tags       func(tagsCode int64) bool
	Properties func(properties []byte) bool
}

// IsTag reports whether a type of expression is the tag filter, which is the default.
func IsTag[T string | []byte](expressionType T) bool {
	return len(expressionType) == 0 || string(expressionType) == "TAG"
}

// IsSQL reports whether a type of expression is the filter by properties.
func IsSQL[T string | []byte](expressionType T) bool { return string(expressionType) == "SQL92" }

// The cache of filters starts again when it has this many, or when their expressions have this many bytes.
const (
	maxCachedFilters = 2048
	maxCachedText    = 2 << 20
)

// filterCache keeps compiled filters, because many consumers send their expression with every pull. An LRU cache would
// need an exclusive lock and a copy of the expression for each of those pulls.
type filterCache struct {
	mu      sync.RWMutex
	filters map[filterKey]Filter
	text    int
}

type filterKey struct {
	sql        bool
	expression string
}

// Compile returns the filter of an expression. It allocates nothing for an expression that it has seen recently.
func (s *Service) Compile(expressionType, expression []byte) (Filter, error) {
	c, sql := &s.filters, IsSQL(expressionType)
	if !sql && !IsTag(expressionType) {
		return Filter{}, &Error{Reason: ErrFilterType, Name: string(expressionType)}
	}
	c.mu.RLock()
	f, ok := c.filters[filterKey{sql, string(expression)}]
	c.mu.RUnlock()
	if ok {
		return f, nil
	}
	key := filterKey{sql, string(expression)}
	if sql {
		e, err := sql92.Compile(key.expression)
		if err != nil {
			return f, &Error{Reason: ErrFilter, Cause: err}
		}
		f.Properties = e.Match
	} else if tags, err := record.ParseTagFilter(key.expression); err != nil {
		return f, &Error{Reason: ErrFilter, Cause: err}
	} else if !tags.All() {
		f.Tags = tags.Match
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.filters == nil || len(c.filters) >= maxCachedFilters || c.text > maxCachedText {
		c.filters, c.text = map[filterKey]Filter{}, 0
	}
	c.filters[key], c.text = f, c.text+len(expression)
	return f, nil
}
