package rollout

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// AwaitHealthy asks the nodes with the token in tokenFile until the cluster is healthy, and says how to reach it.
func AwaitHealthy(ctx context.Context, r *setup.Directory, tokenFile string, printf func(format string, a ...any)) error {
	files := setup.Layout{Dir: r.Dir}
	var reason error
	for {
		var status dsv.Status
		c, err := membership.ProvenClient(ctx, r, r.UncompromisedMembers(), tokenFile)
		if err == nil {
			status, err = c.Status(ctx)
			c.Close()
		}
		switch {
		case dsv.KindOf(err) == dsv.KindInvalid:
			return err
		case err == nil && health.IsSound(status):
			printf("The cluster is %s. To use it:\n  export DSV_ADDR=%s DSV_CA=%s DSV_TOKEN_FILE=%s", strings.ToUpper(status.State),
				setup.ShellWord(strings.Join(r.Endpoints(), ",")), setup.ShellWord(files.CACert()), setup.ShellWord(tokenFile))
			return nil
		case err == nil:
			reason = fmt.Errorf("it is %s", strings.ToUpper(status.State))
		case reason == nil || ctx.Err() == nil:
			reason = err
		}
		if !sleep.For(ctx, time.Second) {
			return fmt.Errorf("everything is installed, but the cluster is not healthy: %w. Run dsvctl doctor --dir %s", reason, setup.ShellWord(r.Dir))
		}
	}
}
