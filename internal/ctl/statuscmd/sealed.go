package statuscmd

import (
	"context"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// sealedTimeout is how long each node has to report why it is sealed.
const sealedTimeout = 3 * time.Second

// sealedTable queries each address by itself, since a sealed node knows nothing of the others. It returns the rows.
func sealedTable(ctx context.Context, a *cmdutil.App) string {
	ctx, cancel := context.WithTimeout(ctx, sealedTimeout)
	defer cancel()
	all := a.Settings.Addr
	defer func() { a.Settings.Addr = all }()
	a.Settings.NoRetry = true
	clients, errs := make([]*client.Client, len(all)), make([]error, len(all))
	for i, addr := range all {
		a.Settings.Addr = []string{addr}
		clients[i], errs[i] = a.Client()
	}
	lists.Parallel(clients, func(i int, c *client.Client) {
		if c != nil {
			defer c.Close()
			_, errs[i] = c.Status(ctx)
		}
	})

	var states []string
	addresses := map[string][]string{} // by state
	for i, err := range errs {
		state := stateAfter(err)
		if addresses[state] == nil {
			states = append(states, state)
		}
		addresses[state] = append(addresses[state], strings.TrimPrefix(all[i], "https://"))
	}
	var rows strings.Builder
	output.Row(&rows, "UNAVAILABLE  the nodes that were asked are sealed, or do not answer")
	for _, state := range states {
		output.Row(&rows, "  "+strings.Join(addresses[state], ", "))
		output.Row(&rows, "    "+state)
	}
	return rows.String()
}

// stateAfter describes a node by the error of a request for its status.
func stateAfter(err error) string {
	switch {
	case err == nil:
		return "was unsealed just now"
	case dsv.CodeOf(err) == client.CodeUnreachable:
		return "no answer"
	case dsv.CodeOf(err) == dsv.CodeSealed:
		return dsv.AsError(err).Detail
	}
	return err.Error()
}
