//go:build !linux

package sleep

// Yield does nothing here.
func Yield(int) {}
