package main

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/flags"
	"github.com/dsvault/dsv/internal/ctl/accesscmd"
	"github.com/dsvault/dsv/internal/ctl/auditcmd"
	"github.com/dsvault/dsv/internal/ctl/backupcmd"
	"github.com/dsvault/dsv/internal/ctl/certscmd"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/complete"
	"github.com/dsvault/dsv/internal/ctl/contextcmd"
	"github.com/dsvault/dsv/internal/ctl/doctorcmd"
	"github.com/dsvault/dsv/internal/ctl/envcmd"
	"github.com/dsvault/dsv/internal/ctl/installcmd"
	"github.com/dsvault/dsv/internal/ctl/keyscmd"
	"github.com/dsvault/dsv/internal/ctl/logcmd"
	"github.com/dsvault/dsv/internal/ctl/logincmd"
	"github.com/dsvault/dsv/internal/ctl/mountcmd"
	"github.com/dsvault/dsv/internal/ctl/nodecmd"
	"github.com/dsvault/dsv/internal/ctl/protectcmd"
	"github.com/dsvault/dsv/internal/ctl/restorecmd"
	"github.com/dsvault/dsv/internal/ctl/rotatecmd"
	"github.com/dsvault/dsv/internal/ctl/runcmd"
	"github.com/dsvault/dsv/internal/ctl/scancmd"
	"github.com/dsvault/dsv/internal/ctl/secretcmd"
	"github.com/dsvault/dsv/internal/ctl/statuscmd"
	"github.com/dsvault/dsv/internal/ctl/tokencmd"
	"github.com/dsvault/dsv/internal/ctl/uicmd"
	"github.com/dsvault/dsv/internal/ctl/unsealcmd"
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
	complete.Words(root, "output", "table", "json", "yaml")
	_ = root.RegisterFlagCompletionFunc("namespace", complete.Namespaces(a)) // the flag exists
	_ = root.RegisterFlagCompletionFunc("context", complete.Contexts(a))
	_ = root.RegisterFlagCompletionFunc("environment", complete.Environments(a))
	addCommands(a, root)
	setHelp(a, root)
	eachCommand(root, func(cmd *cobra.Command) {
		acceptSpellings(cmd)
		complete.Register(a, cmd)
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
		rotatecmd.New(a),
		scancmd.New(a),
		secretcmd.NewNamespace(a),
		envcmd.New(a),
	)
	addSection(root, sectionLogin,
		contextcmd.New(a),
		contextcmd.NewSetup(a),
		logincmd.New(a),
		logincmd.NewLogout(a),
		logincmd.NewWhoami(a),
		uicmd.New(a),
		statuscmd.New(a),
	)
	addSection(root, sectionAccess,
		tokencmd.New(a),
		accesscmd.NewRole(a),
		accesscmd.NewIssuer(a),
		accesscmd.NewBinding(a),
		accesscmd.New(a),
		protectcmd.New(a),
		auditcmd.New(a),
	)
	addSection(root, sectionCluster,
		installcmd.NewInit(a),
		installcmd.New(a),
		doctorcmd.New(a),
		nodecmd.NewMember(a),
		nodecmd.NewStore(a),
		statuscmd.NewShards(a),
		nodecmd.NewNodes(a),
	)
	addSection(root, sectionKeys,
		certscmd.New(a),
		keyscmd.New(a),
		keyscmd.NewKeepers(a),
		keyscmd.NewOperator(a),
		unsealcmd.NewCustodians(a),
	)
	addSection(root, sectionRecovery,
		backupcmd.New(a),
		restorecmd.New(a),
		unsealcmd.New(a),
		logcmd.New(a),
		restorecmd.NewInspect(a),
		restorecmd.NewReceive(a),
	)
	addSection(root, sectionOther,
		mountcmd.New(a),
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
