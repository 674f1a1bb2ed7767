package node

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// existingKeyTimeout is how long Bootstrap asks the keepers for a root key that exists already.
const existingKeyTimeout = 5 * time.Second

// Bootstrap creates the root key of a new node, gives every keeper its share, and returns. The only files it writes are
// those that it restores from a database. It changes nothing if the node has a root key, so it may run before each
// start of `dsvnode serve`. It fails with dsv.ErrBootstrapKeeperUnreachable if it does not reach every keeper.
func Bootstrap(ctx context.Context, cfg config.Config, env Environment) error {
	n, err := newWithFiles(ctx, cfg, env)
	if err != nil {
		return err
	}
	keepers := n.key.keepers
	defer keepers.Close()
	opt, err := n.dir.obtainOptions()
	if err != nil {
		return err
	}
	if opt.NeedsNewKey() {
		root, _, err := keepers.Obtain(ctx, opt)
		if err != nil {
			return err
		}
		root.Wipe()
		return nil
	}

	attempt, cancel := context.WithTimeout(ctx, existingKeyTimeout)
	defer cancel()
	root, _, err := keepers.Obtain(attempt, opt)
	switch {
	case err == nil:
		root.Wipe()
		n.logger.Info("nothing to do: this node has a root key, and the keepers hold it")
		return nil
	case ctx.Err() == nil && dsv.CodeOf(err) == dsv.CodeSealed:
		// This is no error: `dsvnode serve` must start, or the custodians could not unseal the node.
		n.logger.Warn("nothing was changed: the keepers do not give back this node's root key now. " +
			"If they have lost their shares, run `dsvctl unseal`: see docs/runbooks/node-down.md#the-node-stays-sealed")
		return nil
	}
	return err
}

// These are the environment variables that BootstrapLimits reads. Where DSV's variable is not set, that of SPIKE
// (github.com/spiffe/spike) is used.
var (
	timeoutVariables  = []string{"DSV_BOOTSTRAP_KEEPER_TIMEOUT", "SPIKE_BOOTSTRAP_KEEPER_TIMEOUT"}
	attemptsVariables = []string{"DSV_BOOTSTRAP_KEEPER_MAX_RETRIES", "SPIKE_BOOTSTRAP_KEEPER_MAX_RETRIES"}
)

// BootstrapLimits reads how long a node without a root key tries to reach each keeper. The error lists every fault.
func BootstrapLimits(env config.Env) (keeper.BootstrapLimits, error) {
	limits := keeper.DefaultBootstrapLimits
	faults := &config.Faults{}
	var err error
	if name, value, ok := lookupFirst(env, timeoutVariables); ok {
		limits.Timeout, err = parse.Duration(value)
		if err != nil || limits.Timeout < 100*time.Millisecond || limits.Timeout > 24*time.Hour {
			faults.Add(name, "%q must be a duration of 100ms to 24h, such as 30s", value)
		}
	}
	if name, value, ok := lookupFirst(env, attemptsVariables); ok {
		attempts, err := parse.Int(value, 1, 100)
		limits.Attempts = int(attempts)
		if err != nil {
			faults.Add(name, "%q must be a whole number of 1 to 100", value)
		}
	}
	return limits, faults.Err("environment", "")
}

// lookupFirst returns the first of the named variables that is set.
func lookupFirst(env config.Env, names []string) (name, value string, ok bool) {
	for _, name := range names {
		if value, ok := env(name); ok {
			return name, value, true
		}
	}
	return "", "", false
}
