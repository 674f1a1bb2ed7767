// Package contextcmd implements the commands that say which cluster a user works with, and as whom: dsvctl context,
// setup, login, logout and whoami.
package contextcmd

import (
	"cmp"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// New returns the command dsvctl context.
func New(a *cmdutil.App) *cobra.Command {
	cmd := cmdutil.Group("context", "Name your clusters, and switch between them", contextAdd(a), contextUse(a), contextList(a), contextExport(a), contextDelete(a))
	cmd.Long = `A context has a cluster's addresses, its CA, your token file and a namespace. A
command takes the context of --context, of DSV_CONTEXT, of the project file (see
dsvctl setup), or else the current one.

Flags and environment variables override a context's settings. If you give an
address that is not in the context, the whole context is ignored, so that its
token is never sent to another cluster.`
	return cmd
}

func contextAdd(a *cmdutil.App) *cobra.Command {
	d := &contextAdder{app: a}
	cmd := &cobra.Command{
		Use: "add NAME --addr URL,… | [NAME] FILE", Short: "Save a cluster under a name", Args: cmdutil.Args(1, 2),
		Long: `Save --addr, --ca, --audience, --token-file, --admin-token-file and --namespace
under a name. Variables are not saved, and files are not copied. Without a token
file, use dsvctl login. The context becomes current if no other cluster is
configured.

With a FILE from dsvctl context export, show what the file asks you to trust,
and save it as a new context. A file never changes a context that exists.

With --fingerprint the context is end-to-end: no node sees its token or a value.
That needs an end-to-end token, or a login at an end-to-end issuer. Audit
queries, status and administration send their token to a node, so they use a
second, ordinary one from --gateway-token-file.`,
		Example: `  dsvctl context add prod.yaml
  dsvctl context add prod --addr https://n1:8400,https://n2:8400 --ca ca.crt
  dsvctl context add prod --update -n shop/prod`,
		RunE: func(cmd *cobra.Command, list []string) error {
			if d.namesFile(list) {
				return d.addFromFile(cmd.Context(), list)
			}
			name := list[0]
			if err := contexts.CheckName(name); err != nil {
				return err
			}
			return changeContexts(a, cmd, func(s *contexts.Set) error {
				old, exists := s.Contexts[name]
				if exists && !d.update {
					return dsv.E(dsv.KindConflict, dsv.CodeExists, "the context "+name+" exists already: to change it, give --update")
				}
				c, err := contextOfFlags(a, old, d.mode)
				if err == nil {
					contexts.For(a.Getenv).Put(s, name, c)
				}
				return err
			})
		},
	}
	d.question.Register(a, cmd)
	cmd.Flags().BoolVar(&d.update, "update", false, "change the given settings of a context that exists")
	cmd.Flags().StringVar(&d.mode.audience, "audience", "", "the cluster's audience for logins, which dsvctl init prints (DSV_AUDIENCE)")
	cmd.Flags().StringVar(&d.mode.fingerprint, "fingerprint", "", "the cluster's fingerprint, which turns end-to-end mode on (DSV_FINGERPRINT)")
	cmd.Flags().StringVar(&d.mode.gatewayTokenFile, "gateway-token-file", "", "in end-to-end mode, file with a second, ordinary token (DSV_GATEWAY_TOKEN_FILE)")
	signing.AdminFlag(a, cmd)
	return cmd
}

// modeFlags are the flags of context add that set up logins and end-to-end mode.
type modeFlags struct {
	audience         string
	fingerprint      string
	gatewayTokenFile string
}

// contextOfFlags returns c with the settings that the flags give.
func contextOfFlags(a *cmdutil.App, c contexts.Context, mode modeFlags) (contexts.Context, error) {
	if len(a.Flags.Addr) > 0 {
		if c.TokenFile != "" && a.Flags.TokenFile == "" && !c.Addr.Covers(a.Flags.Addr) {
			return c, cmdutil.Usage("the context's token would be sent to a new address: to confirm that, give --token-file " + c.TokenFile + " too")
		}
		if c.GatewayTokenFile != "" && mode.gatewayTokenFile == "" && !c.Addr.Covers(a.Flags.Addr) {
			return c, cmdutil.Usage("the context's second token would be sent to a new address: " +
				"to confirm that, give --gateway-token-file " + c.GatewayTokenFile + " too")
		}
		c.Addr = a.Flags.Addr
		c.DevDir = ""
	}
	if len(c.Addr) == 0 {
		return c, cmdutil.Usage("--addr is missing: name the nodes, like https://n1:8400,https://n2:8400")
	}
	c.CA = cmp.Or(a.Flags.CA, c.CA)
	c.TokenFile = cmp.Or(a.Flags.TokenFile, c.TokenFile)
	c.AdminTokenFile = cmp.Or(a.AdminFile, c.AdminTokenFile)
	c.Namespace = cmp.Or(a.Flags.Namespace, c.Namespace)
	c.Audience = cmp.Or(mode.audience, c.Audience)
	c.Fingerprint = cmp.Or(mode.fingerprint, c.Fingerprint)
	c.GatewayTokenFile = cmp.Or(mode.gatewayTokenFile, c.GatewayTokenFile)
	if c.GatewayTokenFile != "" && c.Fingerprint == "" {
		return c, cmdutil.Usage("--gateway-token-file is for end-to-end mode: give --fingerprint too")
	}
	if err := contexts.CheckAudience(c.Audience); err != nil {
		return c, err
	}
	if strings.Contains(c.Namespace, ",") {
		return c, cmdutil.Usage("a context can have only one namespace: to use several in a project, run dsvctl setup")
	}
	if _, err := dsv.ParseNamespace(c.Namespace); err != nil && c.Namespace != "" {
		return c, err
	}
	for _, path := range c.Files() {
		if *path == "" {
			continue
		}
		info, err := os.Stat(*path)
		if err != nil {
			return c, err
		}
		if _, ofProcess, _ := outfile.Resolve(*path); ofProcess || !info.Mode().IsRegular() {
			return c, cmdutil.Usage(*path + " is not a regular file, so later commands could not read it")
		}
		*path = disk.Abs(*path)
	}
	if _, err := e2e.New(client.Config{Endpoints: c.Addr, CAFile: c.CA, TokenFile: c.TokenFile, Fingerprint: c.Fingerprint}); err != nil {
		return c, err
	}
	if _, err := client.New(client.Config{Endpoints: c.Addr, TokenFile: c.GatewayTokenFile}); err != nil {
		return c, cmdutil.Usage("--gateway-token-file takes an ordinary token: " + err.Error())
	}
	return c, nil
}

func contextUse(a *cmdutil.App) *cobra.Command {
	var none bool
	cmd := &cobra.Command{
		Use: "use NAME", Short: "Make a context the current one", Args: cmdutil.Args(0, 1), ValidArgsFunction: lookup.CompleteContexts(a),
		Example: "  dsvctl context use prod",
		RunE: func(cmd *cobra.Command, list []string) error {
			if none == (len(list) > 0) {
				return cmdutil.Usage("give either the name of a context or --none")
			}
			return changeContexts(a, cmd, func(s *contexts.Set) (err error) {
				s.Use(cmp.Or(list...))
				if !none {
					_, err = s.Get(s.Current)
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&none, "none", false, "unset the current context, so that the cluster of config.yaml is used again")
	return cmd
}

func contextDelete(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Forget a context", Args: cmdutil.Args(1, 1), ValidArgsFunction: lookup.CompleteContexts(a),
		Long:    "Forget a context. Its files stay, and so does a saved login: dsvctl logout ends that.",
		Example: "  dsvctl context delete staging",
		RunE: func(cmd *cobra.Command, list []string) error {
			return changeContexts(a, cmd, func(s *contexts.Set) error {
				if _, found := s.Contexts[list[0]]; !found {
					return cmdutil.Usage("there is no context " + list[0] + ": see dsvctl context list")
				}
				delete(s.Contexts, list[0])
				if s.Current == list[0] {
					s.Use("")
				}
				return nil
			})
		},
	}
}

func contextList(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the contexts", Args: cmdutil.Args(0, 0),
		Example: "  dsvctl context list",
		RunE:    func(*cobra.Command, []string) error { return printContexts(a) },
	}
}

// changeContexts changes the file of contexts, and prints the result.
func changeContexts(a *cmdutil.App, cmd *cobra.Command, change func(*contexts.Set) error) error {
	if err := contexts.For(a.Getenv).Update(cmd.Context(), change); err != nil {
		return err
	}
	return printContexts(a)
}

func printContexts(a *cmdutil.App) error {
	s, err := contexts.For(a.Getenv).Load()
	if err != nil {
		return err
	}
	if source := overrideOf(a, s.Current); source != "" && s.Current != "" {
		a.Note("note: here, %s overrides the current context", source)
	}
	return a.Print(s, func(w io.Writer) {
		output.Row(w, "NAME", "CURRENT", "NAMESPACE", "ADDRESS")
		for _, name := range s.Names() {
			c := s.Contexts[name]
			address := cmdutil.ShortAddrs(c.Addr)
			if c.Fingerprint != "" {
				address += " (end-to-end)"
			}
			output.Row(w, name, output.YesNo(name == s.Current), cmp.Or(c.Namespace, "-"), address)
		}
	})
}

// overrideOf names what keeps commands in this shell and directory from using the current context, or returns "".
func overrideOf(a *cmdutil.App, current string) string {
	switch {
	case a.Getenv("DSV_ADDR") != "":
		return "DSV_ADDR"
	case cmp.Or(a.Getenv("DSV_CONTEXT"), a.Settings.ProjectContext(), current) == current:
		return ""
	case a.Getenv("DSV_CONTEXT") != "":
		return "DSV_CONTEXT"
	}
	return a.Settings.Project.Path
}
