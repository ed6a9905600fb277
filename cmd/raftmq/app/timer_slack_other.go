//go:build !linux

package app

// raiseTimerSlack does nothing: only Linux has that setting.
func raiseTimerSlack(bool, string) {}
