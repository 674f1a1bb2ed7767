//go:build !linux

package disk

import "os"

// FileID returns "", which means that the creation time is unknown.
func FileID(*os.File) string { return "" }
