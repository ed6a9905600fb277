package broker

import (
	"hash/maphash"

	lru "github.com/hashicorp/golang-lru/v2"
)

// cacheEntries bounds each cache.
const cacheEntries = 1 << 13

// cache remembers something about the most recent clients, by a connection's id or by a result of keyOf.
type cache[V any] = lru.Cache[uint64, V]

func newCache[V any]() *cache[V] {
	c, _ := lru.New[uint64, V](cacheEntries) // It fails only for a size below 1.
	return c
}

var cacheSeed = maphash.MakeSeed()

// keyOf returns a hash, so that the memory of an entry does not depend on the length of names.
func keyOf[T comparable](name T) uint64 { return maphash.Comparable(cacheSeed, name) }
