package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/waiting"
)

// app is what every command shares: the streams, the environment, the flags.
type app struct {
	stdin          *os.File
	stdout, stderr io.Writer
	getenv         func(string) string
	flags          options // the global flags as they were given
	set            settings
	ordinary       *settings  // set as it was before signed took the token out
	allowEmpty     bool       // see allowEmptyFlag
	allowEncrypted bool       // see allowEncryptedFlag
	exact          bool       // see exactFlag
	stdinRead      bool       // by a "-" of the command line
	adoptedAdmin   dsv.Secret // see adoptAdminToken
	trim           bool       // see trimFlag
	adminFile      string
	how            dsv.Consistency // see consistencyFlag
	update         bool            // see updateFlag
	at             instant         // see atFlag
	fallbacks      []dsv.Namespace // see takesLayers
	waiting        *waiting.Notice
	warned         *sync.Once // see get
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
			cmd.SetContext(a.startWaitNotice(cmd.Context()))
			return nil
		},
	}
	a.warned = new(sync.Once)
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	a.flags.register(root.PersistentFlags())
	completes(root, "output", "table", "json", "yaml")
	_ = root.RegisterFlagCompletionFunc("namespace", a.completeNamespaces) // the flag exists
	root.AddCommand(
		secretCommand(a), nsCommand(a), auditCommand(a), runCommand(a), renderCommand(a), cleanupCommand(a),
		initCommand(a), certsCommand(a), operatorCommand(a), unsealCommand(a), keepersCommand(a), keysCommand(a), statusCommand(a), memberCommand(a), logCommand(a), backupCommand(a), restoreCommand(a), shardsCommand(a), operationCommand(a), versionCommand(a),
		group("env", "Store what a .env file holds, and render it back", envRender(a), envEncrypt(a), envCheck(a), envDiff(a), envEdit(a)),
		group("token", "Create, list and revoke tokens", tokenCreate(a), tokenList(a), tokenRevoke(a)),
		roleNoun.command(a), issuerNoun.command(a), bindingNoun.command(a), accessCommand(a),
		loginCommand(a), logoutCommand(a), whoamiCommand(a), uiCommand(a),
		group("people", "Manage the key custodians, who unseal the nodes after a total outage", peopleSet(a), peopleKey(a)),
		storeCommand(a), installCommand(a), doctorCommand(a),
		group("nodes", "Check or re-key a single node", nodesMayStop(a), nodesNewKey(a)),
	)
	a.wrapHelp(root)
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
	"ls": "list", "find": "list", "search": "list", "rm": "delete", "remove": "delete", "del": "delete", "cp": "copy", "log": "history",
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
