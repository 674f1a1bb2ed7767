package main

import (
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/flags"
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

	flags options // the global flags as they were given
	set   settings

	adminFile    string     // see adminFlag
	adoptedAdmin dsv.Secret // see adoptAdminToken
	ordinary     *settings  // set as it was before signed took the token out
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "dsvctl",
		Short: "Keep, version and serve secrets with a DSV cluster",
		Example: `  dsvctl secret create -n team-a/app DB_PASSWORD @password.txt
  dsvctl secret get -n team-a/app DB_PASSWORD
  dsvctl run -n team-a/app --env-file .env.dsv -- npm start
  dsvctl status`,
		Args: onlyVerbs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceUsage: true, SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.load(cmd); err != nil {
				return err
			}
			for _, note := range flags.Notes(cmd) {
				a.note("note: %s", note)
			}
			cmd.SetContext(a.startWaitNotice(cmd.Context()))
			return nil
		},
	}
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	a.flags.register(root.PersistentFlags())
	completes(root, "output", "table", "json", "yaml")
	_ = root.RegisterFlagCompletionFunc("namespace", a.completeNamespaces) // the flag exists
	_ = root.RegisterFlagCompletionFunc("context", a.completeContexts)
	addSection(root, "Secrets:",
		secretCommand(a), runCommand(a), renderCommand(a), watchCommand(a), rotateCommand(a), nsCommand(a), mountCommand(a), operationCommand(a),
		group("env", "Store what a .env file holds, and render it back", envRender(a), envEncrypt(a), envCheck(a), envDiff(a), envEdit(a)))
	addSection(root, "Your login:", contextCommand(a), setupCommand(a), loginCommand(a), logoutCommand(a), whoamiCommand(a), uiCommand(a))
	addSection(root, "Access and audit:",
		group("token", "Create, list and revoke tokens", tokenCreate(a), tokenChild(a), tokenList(a), tokenLookup(a), tokenRevoke(a)),
		roleNoun.command(a), issuerNoun.command(a), bindingNoun.command(a), accessCommand(a), protectCommand(a), auditCommand(a), scanCommand(a))
	addSection(root, "Setting up and running a cluster:",
		initCommand(a), installCommand(a), statusCommand(a), doctorCommand(a), memberCommand(a), storeCommand(a), shardsCommand(a),
		group("nodes", "Check or re-key a single node", nodesMayStop(a), nodesNewKey(a)))
	addSection(root, "Keys and certificates:",
		certsCommand(a), keysCommand(a), keepersCommand(a), operatorCommand(a),
		group("people", "Manage the key custodians, who unseal the nodes after a total outage", peopleSet(a), peopleKey(a)))
	addSection(root, "Backup and recovery:", backupCommand(a), restoreCommand(a), unsealCommand(a), logCommand(a))
	const other = "Other:"
	addSection(root, other, versionCommand(a), cleanupCommand(a))
	root.SetHelpCommandGroupID(other)
	root.SetCompletionCommandGroupID(other)
	a.wrapHelp(root)
	flags.Adopt(root)
	return root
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
		_ = cmd.Usage()
		return usage("a verb is missing")
	}}
	g.AddCommand(commands...)
	return g
}

// otherWords are what other tools call our verbs.
var otherWords = map[string]string{"set": "put", "write": "put", "add": "create", "new": "create", "read": "get", "show": "get", "cat": "get",
	"ls": "list", "find": "list", "search": "list", "rm": "delete", "remove": "delete", "del": "delete", "cp": "copy", "mv": "move", "rename": "move", "log": "history",
	"versions": "history", "revert": "rollback", "exec": "run", "decrypt": "render", "kv": "secret", "namespace": "ns", "namespaces": "ns"}

// onlyVerbs refuses a word that is none of the commands below cmd, and names those that may be meant.
func onlyVerbs(cmd *cobra.Command, list []string) error {
	if len(list) == 0 {
		return nil
	}
	var meant []string
	for _, g := range append([]*cobra.Command{cmd}, cmd.Commands()...) {
		g.SuggestionsMinimumDistance = 2
		for _, c := range g.Commands() {
			if c.Hidden {
				continue
			}
			if c.Name() == list[0] || c.Name() == otherWords[list[0]] || g == cmd && slices.Contains(g.SuggestionsFor(list[0]), c.Name()) && otherWords[list[0]] == "" {
				meant = append(meant, c.CommandPath())
			}
		}
	}
	if meant == nil {
		return usage("there is no " + cmd.CommandPath() + " " + list[0] + ": see " + cmd.CommandPath() + " --help")
	}
	return usage("there is no " + cmd.CommandPath() + " " + list[0] + ": did you mean " + strings.Join(meant, ", or ") + "?")
}
