package dev_test

import (
	"testing"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestOldDirectoryIsLeftAlone(t *testing.T) {
	dir := configtest.OldDirectory(t)
	configtest.RefusesOld(t, dir, func() error {
		c, err := dev.Start(t.Context(), dev.Options{Dir: dir})
		if err == nil {
			return c.Close()
		}
		return err
	})
}
