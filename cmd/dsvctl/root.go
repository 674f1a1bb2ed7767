package main

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/flags"
	"github.com/dsvault/dsv/internal/ctl/accesscmd"
	"github.com/dsvault/dsv/internal/ctl/auditcmd"
	"github.com/dsvault/dsv/internal/ctl/clustercmd"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contextcmd"
	"github.com/dsvault/dsv/internal/ctl/envcmd"
	"github.com/dsvault/dsv/internal/ctl/leaks"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/relay"
	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/ctl/runcmd"
	"github.com/dsvault/dsv/internal/ctl/secretcmd"
	"github.com/dsvault/dsv/internal/ctl/statuscmd"
)

// newRoot assembles the tree of commands.
func newRoot(a *cmdutil.App) *cobra.Command {
	root := &cobra.Command{
		Use:     "dsvctl",
		Short:   "Keep, version and serve secrets with a DSV cluster",
		Example: "  dsvctl secret put team-a/app:DB_PASSWORD\n  dsvctl run -n team-a/app -- npm start",
		Args:    cmdutil.OnlySubcommands, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceUsage: true, SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return a.Prepare(cmd) },
	}
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	a.Flags.Register(root.PersistentFlags())
	lookup.CompleteWords(root, "output", "table", "json", "yaml")
	_ = root.RegisterFlagCompletionFunc("namespace", lookup.CompleteNamespaces(a)) // the flag exists
	_ = root.RegisterFlagCompletionFunc("context", lookup.CompleteContexts(a))
	_ = root.RegisterFlagCompletionFunc("environment", lookup.CompleteEnvironments(a))
	addCommands(a, root)
	setHelp(a, root)
	eachCommand(root, func(cmd *cobra.Command) {
		acceptSpellings(cmd)
		lookup.RegisterCompletions(a, cmd)
	})
	flags.Adopt(root)
	return root
}

// addCommands adds all top-level commands, in the sections of the help.
func addCommands(a *cmdutil.App, root *cobra.Command) {
	addSection(root, sectionSecrets,
		secretcmd.New(a),
		runcmd.New(a),
		runcmd.NewRender(a),
		runcmd.NewWatch(a),
		rotate.NewCommand(a),
		leaks.NewScanCommand(a),
		secretcmd.NewNamespace(a),
		envcmd.New(a),
	)
	addSection(root, sectionLogin,
		contextcmd.New(a),
		contextcmd.NewSetup(a),
		contextcmd.NewLogin(a),
		contextcmd.NewLogout(a),
		contextcmd.NewWhoami(a),
		relay.NewCommand(a),
		statuscmd.New(a),
	)
	addSection(root, sectionAccess,
		accesscmd.NewToken(a),
		accesscmd.NewRole(a),
		accesscmd.NewIssuer(a),
		accesscmd.NewBinding(a),
		accesscmd.New(a),
		clustercmd.NewProtect(a),
		auditcmd.New(a),
	)
	addSection(root, sectionCluster,
		clustercmd.NewInit(a),
		clustercmd.NewInstall(a),
		clustercmd.NewDoctor(a),
		clustercmd.NewMember(a),
		clustercmd.NewStore(a),
		statuscmd.NewShards(a),
		clustercmd.NewNodes(a),
	)
	addSection(root, sectionKeys,
		clustercmd.NewCerts(a),
		clustercmd.NewKeys(a),
		clustercmd.NewKeepers(a),
		clustercmd.NewOperator(a),
		clustercmd.NewCustodians(a),
	)
	addSection(root, sectionRecovery,
		clustercmd.NewBackup(a),
		clustercmd.NewRestore(a),
		clustercmd.NewUnseal(a),
		clustercmd.NewLog(a),
		clustercmd.NewInspect(a),
		clustercmd.NewReceive(a),
	)
	addSection(root, sectionOther,
		secretcmd.NewMount(a),
		statuscmd.NewOperation(a),
		versionCommand(a),
		runcmd.NewCleanup(a),
		runcmd.NewWitness(a),
	)
}

// eachCommand calls do for a command and for all below it.
func eachCommand(cmd *cobra.Command, do func(*cobra.Command)) {
	do(cmd)
	for _, c := range cmd.Commands() {
		eachCommand(c, do)
	}
}
