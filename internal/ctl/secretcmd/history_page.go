package secretcmd

import (
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// historyPage says which versions of a history are shown.
type historyPage struct {
	limit  uint
	before string // a version, or a time for a namespace
}

// screenOfVersions is the default limit on a terminal.
const screenOfVersions = 20

func (p *historyPage) register(cmd *cobra.Command) {
	cmd.Flags().UintVar(&p.limit, "limit", 0, "how many of the newest to show; 0 shows all (default: 20, but all versions for a script)")
	cmd.Flags().StringVar(&p.before, "before", "", "for the next page: only versions below this number, or changes before this time")
}

// cut returns the versions of the page, and says how to get the older ones.
func (p *historyPage) cut(a *cmdutil.App, cmd *cobra.Command, versions []dsv.Version) ([]dsv.Version, error) {
	if cmd.Flags().Changed("before") {
		before, err := strconv.ParseUint(p.before, 0, 64)
		if err != nil {
			return nil, cmdutil.Usage("for one secret, --before takes a version number")
		}
		versions = slices.DeleteFunc(versions, func(v dsv.Version) bool { return v.Version >= before })
	}
	limit := p.limit
	if !cmd.Flags().Changed("limit") && terminal.Is(a.Stdout) && a.Settings.Output == "table" {
		limit = screenOfVersions
	}
	if limit == 0 || uint(len(versions)) <= limit {
		return versions, nil
	}
	older := len(versions) - int(limit)
	a.Note("not shown: %s. Give --before %d for more, or --limit 0 for all", output.Pluralize(older, "older version"), versions[older].Version)
	return versions[older:], nil
}
