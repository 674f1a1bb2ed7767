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
	Stdin          *os.File
	Stdout, Stderr io.Writer
	Getenv         func(string) string
	StdinRead      bool // by a "-" of the command line
	Waiting        *waiting.Notice
	meter          *output.Meter
	account        *stepAccount // see reportsSteps

	Flags    options // the global flags as they were given
	Settings settings

	AdminFile    string     // see AdminFlag
	AdoptedAdmin dsv.Secret // see adoptAdminToken
	Ordinary     *settings  // set as it was before signed took the token out
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:     "dsvctl",
		Short:   "Keep, version and serve secrets with a DSV cluster",
		Example: "  dsvctl secret put team-a/app:DB_PASSWORD\n  dsvctl run -n team-a/app -- npm start",
		Args:    onlyVerbs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceUsage: true, SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return a.Prepare(cmd) },
	}
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	a.Flags.Register(root.PersistentFlags())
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

// Prepare loads the settings and starts the progress display. It runs before every command.
func (a *app) Prepare(cmd *cobra.Command) error {
	if err := a.Load(cmd); err != nil {
		return err
	}
	a.Settings.Namespace = bareNamespace(a.Settings.Namespace) // It may come from a variable or a file.
	a.meter = new(output.Meter)
	for _, note := range flags.Notes(cmd) {
		a.Note("note: %s", note)
	}
	cmd.SetContext(startWaitNotice(cmd.Context(), a))
	return nil
}

// usage is a fault of the command line.
func usage(detail string) error { return dsv.Invalid("", detail) }

// Remote makes run the body of cmd, with a client of the cluster.
func (a *app) Remote(cmd *cobra.Command, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		c, err := a.Client()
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
