package rollout

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// AwaitHealthy asks the nodes with the directory's first token until the cluster is healthy, and says how to reach it.
func AwaitHealthy(ctx context.Context, r *setup.Runner, say func(format string, a ...any)) error {
	files := setup.Layout{Dir: r.Dir}
	addresses := r.Endpoints()
	c, err := client.New(client.Config{Endpoints: addresses, CAFile: files.CACert(), TokenFile: files.Token()})
	if err != nil {
		return err
	}
	defer c.Close()
	var reason error
	for {
		status, err := c.Status(ctx)
		switch {
		case err == nil && status.State == dsv.Healthy:
			say("The cluster is HEALTHY. To use it:\n  export DSV_ADDR=%s DSV_CA=%s DSV_TOKEN_FILE=%s",
				setup.ShellWord(strings.Join(addresses, ",")), setup.ShellWord(files.CACert()), setup.ShellWord(files.Token()))
			return nil
		case err == nil:
			reason = fmt.Errorf("it is %s", strings.ToUpper(status.State))
		case reason == nil || ctx.Err() == nil:
			reason = err
		}
		if !sleep.For(ctx, time.Second) {
			return fmt.Errorf("all is installed, but the cluster is not healthy: %w. Run dsvctl doctor --dir %s", reason, setup.ShellWord(r.Dir))
		}
	}
}
