package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// NewCustodians returns the command dsvctl people.
func NewCustodians(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("people", "Manage the key custodians, who unseal the nodes after a total outage", custodiansSet(a), custodiansKey(a))
}

func custodiansSet(a *cmdutil.App) *cobra.Command {
	cmd := dirCommand(a, &cobra.Command{
		Use: "set --dir DIR N/NAME,…", Short: "Change the key custodians", Args: cmdutil.Args(1, 1),
		Long: `Change who can unseal the nodes after a total outage, in the cluster directory.
Any N of the custodians are needed. An existing NAME keeps its key, and a new
one gets a key. FILE.pub in place of a name is a public key from dsvctl people
key. N/M means M custodians named person-1, person-2 and so on.`,
		Example: "  dsvctl people set --dir prod 2/alice,bob,carol.pub",
	}, func(r *setup.Directory, list []string) error { return r.SetCustodians(list[0]) })
	return cmdutil.ReportsSteps(a, cmd)
}

func custodiansKey(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use: "key NAME", Short: "Create your custodian key: NAME.key, and NAME.pub for init or people set", Args: cmdutil.Args(1, 1),
		Example: "  dsvctl people key alice",
		RunE: func(_ *cobra.Command, list []string) error {
			if err := custodian.GenerateKeyFiles(list[0]); err != nil {
				return cmdutil.Usage(err.Error())
			}
			a.Note("made %s.key, which you must keep private, and %s.pub for whoever runs dsvctl init or dsvctl people set", list[0], list[0])
			return a.PrintOr(map[string]string{"key_file": list[0] + ".key", "public_file": list[0] + ".pub"}, "")
		},
	}
}
