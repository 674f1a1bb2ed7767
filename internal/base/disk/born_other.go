//go:build !linux

package disk

import "os"

// Born returns "", which means that the creation time is unknown.
func Born(*os.File) string { return "" }
