package node

import (
	"context"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keeper"
)

// keepersLook is how long Bootstrap asks for a root key that exists already.
const keepersLook = 5 * time.Second

// Bootstrap is the first start of a node: it makes the node's root key, gives every keeper
// its share and returns. It writes no file. Nothing changes if the node has a root key, so it
// may run before each start of `dsvnode serve`. It fails with
// dsv.ErrBootstrapKeeperUnreachable if it does not reach every keeper.
func Bootstrap(ctx context.Context, cfg config.Config, world World) error {
	n, err := newWithIdentity(ctx, cfg, world)
	if err != nil {
		return err
	}
	defer n.keepers.Close()
	opt, err := n.obtainOptions()
	if err != nil {
		return err
	}
	if opt.New() {
		root, _, err := n.keepers.Obtain(ctx, opt)
		if err == nil {
			root.Wipe()
		}
		return err
	}
	look, cancel := context.WithTimeout(ctx, keepersLook)
	defer cancel()
	root, _, err := n.keepers.Obtain(look, opt)
	switch {
	case err == nil:
		root.Wipe()
		n.log.Info("nothing to do: this node has a root key, and the keepers hold it")
	case ctx.Err() == nil && dsv.CodeOf(err) == dsv.CodeSealed:
		// No error: `dsvnode serve` must start, or people cannot unseal it.
		n.log.Warn("nothing was changed: this node has data under a root key that the keepers do not give back now. " +
			"`dsvnode serve` waits for them. If they have lost their shares, ask the people to unseal this node: `dsvctl unseal`")
		err = nil
	}
	return err
}

// BootstrapLimits reads how long a node without a root key tries to reach each keeper. Where
// a DSV_ variable is not set, the matching variable of SPIKE (github.com/spiffe/spike) is used.
func BootstrapLimits(env config.Env) (keeper.Limits, error) {
	f, l := &config.Faults{}, keeper.DefaultLimits
	read := func(names []string, parse func(string) bool, want string) {
		for _, name := range names {
			if v, ok := env(name); ok {
				if !parse(v) {
					f.Add(name, "%q must be %s", v, want)
				}
				return
			}
		}
	}
	read([]string{"DSV_BOOTSTRAP_KEEPER_TIMEOUT", "SPIKE_BOOTSTRAP_KEEPER_TIMEOUT"}, func(v string) (ok bool) {
		var err error
		l.Timeout, err = time.ParseDuration(v)
		return err == nil && l.Timeout >= 100*time.Millisecond && l.Timeout <= 24*time.Hour
	}, "a duration of 100ms to 24h, such as 30s")
	read([]string{"DSV_BOOTSTRAP_KEEPER_MAX_RETRIES", "SPIKE_BOOTSTRAP_KEEPER_MAX_RETRIES"}, func(v string) bool {
		var err error
		l.Attempts, err = strconv.Atoi(v)
		return err == nil && l.Attempts >= 1 && l.Attempts <= 100
	}, "a whole number of 1 to 100")
	return l, f.Err("environment", "")
}
