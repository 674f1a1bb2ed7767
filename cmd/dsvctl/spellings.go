package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commandAliases has the other spellings of each noun and verb. They work in every group, and no help shows them.
var commandAliases = map[string][]string{
	"secret": {"secrets"}, "ns": {"namespace", "namespaces"}, "context": {"contexts"}, "mount": {"mounts"},
	"token": {"tokens"}, "role": {"roles"}, "issuer": {"issuers"}, "binding": {"bindings"},
	"member": {"members"}, "nodes": {"node"},

	"list": {"ls"}, "put": {"set"}, "copy": {"cp"}, "move": {"mv"},
	"get": {"show"}, "show": {"get", "lookup"},
	"create": {"add"}, "add": {"create"},
	"delete": {"rm", "remove"}, "remove": {"rm", "delete", "drop"},
}

// flagAliases gives the flag that another spelling stands for, in a command that has no flag of that spelling.
var flagAliases = map[string]string{
	"names": "only", "dialect": "format", "prefix": "key-prefix", "with": "admin-token-file",
	"version": "versions", "versions": "version", "force": "allow-ended",
}

// namespaceFlags take namespaces in every command that has them.
var namespaceFlags = []string{"namespace", "prefix"}

// acceptSpellings lets a command take its aliases, -y for --yes, and NS: in the flags for namespaces.
func acceptSpellings(cmd *cobra.Command) {
	if cmd.HasParent() && isGroup(cmd.Parent()) { // Under another parent, an alias could hide an argument.
		for _, alias := range commandAliases[cmd.Name()] {
			if !slices.ContainsFunc(cmd.Parent().Commands(), func(c *cobra.Command) bool { return c.Name() == alias }) {
				cmd.Aliases = append(cmd.Aliases, alias)
			}
		}
	}
	if declared := cmd.Flags(); declared.Lookup("yes") != nil {
		declared.Lookup("yes").Shorthand = "y"
		cmd.ResetFlags() // A set learns a shorthand only when the flag is added.
		cmd.Flags().AddFlagSet(declared)
	}
	acceptFlagAliases(cmd.Flags())
	for _, name := range namespaceFlags {
		if f := cmp.Or(cmd.Flags().Lookup(name), cmd.PersistentFlags().Lookup(name)); f != nil && f.Name == name {
			f.Value = namespaceValue{f.Value}
			f.DefValue = "" // The help would show an empty list of this type as a default.
		}
	}
}

func acceptFlagAliases(flags *pflag.FlagSet) {
	meant := map[string]string{}
	for alias, name := range flagAliases {
		if flags.Lookup(alias) == nil && flags.Lookup(name) != nil {
			meant[alias] = name
		}
	}
	if len(meant) > 0 {
		flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			return pflag.NormalizedName(cmp.Or(meant[name], name))
		})
	}
}

// namespaceValue stands before the value of a flag that takes namespaces.
type namespaceValue struct{ pflag.Value }

func (v namespaceValue) Set(text string) error { return v.Value.Set(bareNamespace(text)) }

// bareNamespace turns NS: into NS, also in a list with commas. It leaves any other text for its parser to refuse. So a
// colon alone, as from a variable that is not set, never stands for all namespaces.
func bareNamespace(text string) string {
	names := strings.Split(text, ",")
	for i, name := range names {
		if ns, key, _ := strings.Cut(name, ":"); ns != "" && key == "" {
			names[i] = ns
		}
	}
	return strings.Join(names, ",")
}

// acceptVersionFlag makes dsvctl --version work. A line that names a command keeps that command's own --version,
// which takes a value and may stand before the command's name.
func acceptVersionFlag(a *app, root *cobra.Command, line []string) {
	if named, _, _ := root.Find(line); named != root {
		return
	}
	asked := root.Flags().Bool("version", false, "print the version")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *asked {
			return printVersion(a)
		}
		return cmd.Help()
	}
}

// adviceOn answers the guesses for which no command has a similar name.
var adviceOn = map[string]string{
	"dsvctl invite":    "give a colleague a token with dsvctl token create, or a login with dsvctl binding create",
	"dsvctl project":   "dsvctl setup saves the settings of a project",
	"dsvctl projects":  "dsvctl ns list shows the namespaces, and dsvctl setup saves the settings of a project",
	"dsvctl ns create": "a namespace exists as soon as it has a secret, so begin with dsvctl secret put NS:KEY",
	"dsvctl ns delete": "a namespace goes with its last secret, so use dsvctl secret delete -r NS:",
}

// otherWords are what other tools call our verbs. They are too far from ours to be aliases, and lead to a suggestion.
var otherWords = map[string]string{
	"write": "put", "new": "create", "read": "get", "cat": "get", "find": "list", "search": "list", "del": "delete",
	"rename": "move", "log": "history", "versions": "history", "revert": "rollback", "restore": "undelete",
	"exec": "run", "decrypt": "render", "kv": "secret", "delete": "revoke", "rm": "revoke",
}

// onlyVerbs refuses a word that is none of the commands below cmd, and names those that may be meant.
func onlyVerbs(cmd *cobra.Command, list []string) error {
	if len(list) == 0 {
		return nil
	}
	word := list[0]
	cmd.SuggestionsMinimumDistance = 2
	var meant, similar []string
	for _, g := range append([]*cobra.Command{cmd}, cmd.Commands()...) {
		for _, c := range g.Commands() {
			switch {
			case c.Hidden:
			case c.Name() == word, c.HasAlias(word), c.Name() == otherWords[word]:
				meant = append(meant, c.CommandPath())
			case g == cmd && slices.Contains(cmd.SuggestionsFor(word), c.Name()):
				similar = append(similar, c.CommandPath())
			}
		}
	}
	if meant == nil {
		meant = similar
	}
	advice := "see " + cmd.CommandPath() + " --help"
	if meant != nil {
		advice = "did you mean " + strings.Join(meant, ", or ") + "?"
	}
	guess := cmd.CommandPath() + " " + word
	return usage("there is no " + guess + ": " + cmp.Or(adviceOn[guess], advice))
}
