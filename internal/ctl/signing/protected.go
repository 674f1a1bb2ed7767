package signing

import (
	"context"
	"os"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// warningTimeout bounds a request whose answer can only add a warning to a change that is made already.
const warningTimeout = 5 * time.Second

// KnownProtected returns the protected prefixes that a signed command can find out, and the client that has fetched
// them, or nil. Such a command needs no ordinary token, so failures only shorten the list.
func KnownProtected(ctx context.Context, a *cmdutil.App) (dsv.Protected, *client.Client) {
	memory := cmdutil.ProtectionMemory(a)
	known, _ := memory.File.Protected(memory.Addr)
	observer := Observer(a)
	observer.Settings.NoRetry = true
	observer.Settings.Timeout = warningTimeout
	if info, err := os.Stat(observer.Settings.TokenFile); err == nil && !info.Mode().IsRegular() { // A pipe may have been read.
		return known, nil
	}
	if !observer.Settings.HasToken() && observer.Settings.AutoLogin == nil {
		return known, nil
	}
	c, err := observer.Client()
	if err != nil {
		return known, nil
	}
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return known, nil
	}
	return known.With(me.Protected...), c
}
