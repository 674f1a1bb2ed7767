package dev_test

import (
	"runtime"
	"testing"

	"github.com/dsvault/dsv/internal/dev"
)

// Two clusters that begin at once get other ports, although nothing listens on them yet.
func TestAPortIsGivenOnce(t *testing.T) {
	ports, err := dev.FreePorts(1)
	if err != nil || runtime.GOOS == "linux" && dev.ClaimPort(ports[0]) {
		t.Errorf("%v is given again: %v", ports, err)
	}
}
