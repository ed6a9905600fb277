package leader

// callStack is more than the stack that a forwarded call uses.
const callStack = 10 << 10

// growStack gives a new goroutine its whole stack at once. The runtime would otherwise copy the stack several times
// during the call, each time with all frames that are on it. index keeps the compiler from removing the array.
//
//go:noinline
func growStack(index int) byte {
	var frame [callStack]byte
	return frame[index]
}
