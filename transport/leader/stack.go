package leader

// callStack is more than the stack that a forwarded call uses.
const callStack = 10 << 10

// growStack gives a new goroutine its whole stack at once. The runtime would otherwise copy the stack several times
// during the call, each time with all frames that are on it. The caller passes 0, so the array takes space
// in the frame, but is never cleared or read.
//
//go:noinline
func growStack(index int) byte {
	if index == 0 {
		return 0
	}
	var frame [callStack]byte
	return frame[index]
}
