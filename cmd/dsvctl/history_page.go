package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/terminal"
)

// historyPage says which versions of a history are shown.
type historyPage struct {
	limit  uint
	before uint64
}

// screenOfVersions is the default limit on a terminal.
const screenOfVersions = 20

func (p *historyPage) register(cmd *cobra.Command) {
	cmd.Flags().UintVar(&p.limit, "limit", 0, "only the newest so many versions; 0 is all (default: 20 in a table on a terminal, else all)")
	cmd.Flags().Uint64Var(&p.before, "before", 0, "only versions below this number, for the next page")
}

// cut returns the versions of the page, and says how to get the older ones.
func (p *historyPage) cut(a *app, cmd *cobra.Command, versions []dsv.Version) []dsv.Version {
	if cmd.Flags().Changed("before") {
		versions = slices.DeleteFunc(versions, func(v dsv.Version) bool { return v.Version >= p.before })
	}
	limit := p.limit
	if !cmd.Flags().Changed("limit") && terminal.Is(a.stdout) && a.set.Output == "table" {
		limit = screenOfVersions
	}
	if limit == 0 || uint(len(versions)) <= limit {
		return versions
	}
	older := len(versions) - int(limit)
	a.note("not shown: %s. Give --before %d for more, or --limit 0 for all", output.Some(older, "older version"), versions[older].Version)
	return versions[older:]
}
