//go:build !linux

package keeper

import "errors"

func newBuffer(size int) *buffer { return &buffer{b: make([]byte, size)} }

// Harden works only on Linux. On this system it returns an error that says so.
func Harden() error { return errors.New("keeper: memory is not protected on this system") }
