//go:build !linux

package doctor

import "context"

// checkTimeSync has no result, because only Linux tells.
func checkTimeSync(context.Context) []Result { return nil }

func inMemory(string) bool { return false }
