package main

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/flags"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/waiting"
)

// app is what every command shares: the streams, the environment, the global flags and the credentials. A command's
// own flags are in its options.
type app struct {
	stdin          *os.File
	stdout, stderr io.Writer
	getenv         func(string) string
	stdinRead      bool // by a "-" of the command line
	waiting        *waiting.Notice
	meter          *output.Meter
	account        *stepAccount // see reportsSteps

	flags options // the global flags as they were given
	set   settings

	adminFile    string     // see adminFlag
	adoptedAdmin dsv.Secret // see adoptAdminToken
	ordinary     *settings  // set as it was before signed took the token out
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:     "dsvctl",
		Short:   "Keep, version and serve secrets with a DSV cluster",
		Example: "  dsvctl secret put team-a/app:DB_PASSWORD\n  dsvctl run -n team-a/app -- npm start",
		Args:    onlyVerbs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceUsage: true, SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return a.prepare(cmd) },
	}
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	a.flags.register(root.PersistentFlags())
	completes(root, "output", "table", "json", "yaml")
	_ = root.RegisterFlagCompletionFunc("namespace", completeNamespaces(a)) // the flag exists
	_ = root.RegisterFlagCompletionFunc("context", completeContexts(a))
	addSection(root, sectionSecrets,
		secretCommand(a), runCommand(a), renderCommand(a), watchCommand(a), rotateCommand(a), scanCommand(a), nsCommand(a),
		envCommand(a))
	addSection(root, sectionLogin,
		contextCommand(a), setupCommand(a), loginCommand(a), logoutCommand(a), whoamiCommand(a), uiCommand(a), statusCommand(a))
	addSection(root, sectionAccess,
		tokenCommand(a),
		roleCommand(a), issuerCommand(a), bindingCommand(a), accessCommand(a), protectCommand(a), auditCommand(a))
	addSection(root, sectionCluster,
		initCommand(a), installCommand(a), doctorCommand(a), memberCommand(a), storeCommand(a), shardsCommand(a),
		nodesCommand(a))
	addSection(root, sectionKeys,
		certsCommand(a), keysCommand(a), keepersCommand(a), operatorCommand(a),
		peopleCommand(a))
	addSection(root, sectionRecovery, backupCommand(a), restoreCommand(a), unsealCommand(a), logCommand(a),
		restoreInspectCommand(a), restoreReceiveCommand(a))
	addSection(root, sectionOther, mountCommand(a), operationCommand(a), versionCommand(a), cleanupCommand(a))
	setHelp(a, root)
	eachCommand(root, func(cmd *cobra.Command) {
		acceptSpellings(cmd)
		addCompletions(a, cmd)
	})
	flags.Adopt(root)
	return root
}

// prepare loads the settings and starts the progress display. It runs before every command.
func (a *app) prepare(cmd *cobra.Command) error {
	if err := a.load(cmd); err != nil {
		return err
	}
	a.set.Namespace = bareNamespace(a.set.Namespace) // It may come from a variable or a file.
	a.meter = new(output.Meter)
	for _, note := range flags.Notes(cmd) {
		a.note("note: %s", note)
	}
	cmd.SetContext(a.startWaitNotice(cmd.Context()))
	return nil
}

// usage is a fault of the command line.
func usage(detail string) error { return dsv.Invalid("", detail) }

// remote makes run the body of cmd, with a client of the cluster.
func (a *app) remote(cmd *cobra.Command, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		c, err := a.client()
		if err != nil {
			return err
		}
		return run(cmd, c, list)
	}
	return cmd
}

// args refuses another number of arguments than low to high.
func args(low, high int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, list []string) error {
		switch {
		case len(list) < low:
			return usage("too few arguments: " + cmd.Parent().CommandPath() + " " + cmd.Use)
		case len(list) > high:
			return usage("too many arguments: " + cmd.Parent().CommandPath() + " " + cmd.Use)
		}
		return nil
	}
}

// group is a command that only holds others.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short, Args: onlyVerbs, RunE: func(cmd *cobra.Command, _ []string) error {
		_ = cmd.Help()
		return usage("a subcommand is missing")
	}}
	g.Annotations = map[string]string{groupMark: "yes"}
	g.AddCommand(commands...)
	return g
}

// groupMark annotates the commands of group.
const groupMark = "group"

func isGroup(cmd *cobra.Command) bool { return !cmd.HasParent() || cmd.Annotations[groupMark] != "" }

// eachCommand calls do for a command and for all below it.
func eachCommand(cmd *cobra.Command, do func(*cobra.Command)) {
	do(cmd)
	for _, c := range cmd.Commands() {
		eachCommand(c, do)
	}
}
