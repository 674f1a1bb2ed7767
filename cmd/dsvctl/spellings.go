package main

import (
	"cmp"
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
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
	if cmd.HasParent() && cmdutil.IsGroup(cmd.Parent()) { // Under another parent, an alias could hide an argument.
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

// namespaceValue wraps the value of a flag that takes namespaces, so that it accepts NS: too.
type namespaceValue struct{ pflag.Value }

func (v namespaceValue) Set(text string) error { return v.Value.Set(cmdutil.BareNamespace(text)) }

// refuseTwoNamespaces refuses a second, different -n after the command's name, which may be meant as a further layer.
// One before that name can be overridden like any other flag, since an alias puts it there.
func refuseTwoNamespaces(root *cobra.Command, line []string) {
	f := root.PersistentFlags().Lookup("namespace")
	single := &singleNamespace{Value: f.Value}
	f.Value = single

	leading := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(cmdutil.Options).Register(leading)
	leading.SetInterspersed(false)
	leading.Usage = func() {}
	_ = leading.ParseAll(line, func(given *pflag.Flag, _ string) error { // The command reports any error of its line.
		if given.Name == f.Name {
			single.overridable++
		}
		return nil
	})
}

// singleNamespace wraps the value of -n.
type singleNamespace struct {
	pflag.Value
	overridable int // how many of the next values stand before the command's name
	given       string
}

func (v *singleNamespace) Set(text string) error {
	switch text = cmdutil.BareNamespace(text); {
	case v.overridable > 0:
		v.overridable--
	case v.given != "" && v.given != text:
		return errors.New("it is given twice: keep one, or write -n A,B for layers")
	default:
		v.given = text
	}
	return v.Value.Set(text)
}

// acceptVersionFlag makes dsvctl --version work. A line that names a command keeps that command's own --version,
// which takes a value and may stand before the command's name.
func acceptVersionFlag(a *cmdutil.App, root *cobra.Command, line []string) {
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
