package remoting

import "runtime"

// busyCalls is the number of open calls from which a connection's next frames are probably about to be written too.
const busyCalls = 4

// YieldBeforeWrite is for a connection's writer that has just been woken. Go runs a woken goroutine before all others,
// so the writer would make a system call for each frame. On a busy connection it lets the goroutines that are ready add
// their frames first.
func YieldBeforeWrite(openCalls int) {
	if openCalls >= busyCalls {
		runtime.Gosched()
	}
}
