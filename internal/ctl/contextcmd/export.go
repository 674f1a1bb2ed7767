package contextcmd

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/oidc"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// contextExporter is one run of dsvctl context export.
type contextExporter struct {
	app      *cmdutil.App
	provider oidc.Config // of the flags
}

func contextExport(a *cmdutil.App) *cobra.Command {
	x := &contextExporter{app: a}
	cmd := &cobra.Command{
		Use: "export [NAME]", Short: "Print a file with which a colleague can add a context", Args: cmdutil.Args(0, 1),
		ValidArgsFunction: lookup.CompleteContexts(a),
		Long: `Print the addresses, the CA, the audience and the fingerprint of a context, and the
provider of your last login there. The result has no credential, path or command. A
colleague reads it with dsvctl context add FILE. Without NAME, take the context in use.`,
		Example: `  dsvctl context export prod >prod.yaml
  dsvctl context export prod --provider https://login.example.com >prod.yaml`,
		RunE: func(_ *cobra.Command, list []string) error { return x.run(list) },
	}
	cmd.Flags().StringVar(&x.provider.URL, "provider", "", "URL of the OpenID provider at which colleagues log in")
	cmd.Flags().StringVar(&x.provider.ClientID, "client-id", "", "ID of DSV's application at the provider (default: the cluster's audience)")
	cmd.Flags().StringVar(&x.provider.CAFile, "provider-ca", "", "file with the CA of the provider, PEM")
	return cmd
}

func (x *contextExporter) run(list []string) error {
	if err := x.choose(list); err != nil {
		return err
	}
	c := x.app.Settings.Context
	ca, err := contexts.ReadCertificates(c.CA)
	if err != nil {
		return err
	}
	e := contexts.Export{Name: c.Name, Addr: lists.Map(c.Addr, strings.TrimSpace), Audience: c.Audience, Fingerprint: c.Fingerprint, CA: ca}
	if e.Login, err = x.login(); err != nil {
		return err
	}
	if err := e.Check(); err != nil {
		return err
	}
	x.app.Note("%s", describeExport(e))
	if x.app.Settings.Output == "json" {
		return x.app.Print(e, nil)
	}
	text, err := e.Text()
	if err != nil {
		return err
	}
	return x.app.Write(text)
}

// choose makes the context of the argument the one in use.
func (x *contextExporter) choose(list []string) (err error) {
	switch {
	case len(x.app.Flags.Addr) > 0 || x.app.Flags.CA != "":
		return cmdutil.Usage("only a saved context can be exported: save --addr and --ca with dsvctl context add first")
	case len(list) == 0:
		err = x.app.Settings.CheckContext()
	default:
		if err := contexts.CheckName(list[0]); err != nil {
			return err
		}
		x.app.Settings.Context, err = contexts.For(x.app.Getenv).Choose(contexts.Request{Flag: list[0]})
	}
	if err == nil && x.app.Settings.Context.Name == "" {
		return cmdutil.Usage("no context is in use: name one of dsvctl context list, or save the cluster with dsvctl context add")
	}
	return err
}

// login returns the provider that dsvctl login would ask, or nil. The binding stays out, since it picks one user's roles.
func (x *contextExporter) login() (*contexts.Login, error) {
	x.app.Settings.Fingerprint = x.app.Settings.Context.Fingerprint // The context may be another than the one in use.
	x.app.Settings.Login.Audience = x.app.Settings.Context.Audience
	p := chooseProvider(x.app, x.provider)
	switch {
	case p.URL == "" && (x.provider.ClientID != "" || x.provider.CAFile != ""):
		return nil, cmdutil.Usage("--client-id and --provider-ca need --provider")
	case p.URL == "":
		return nil, nil
	case p.ClientSecret != "":
		x.app.Note("note: the client secret is left out. Colleagues need url and client_secret under login.provider of their config.yaml")
	}
	ca, err := contexts.ReadCertificates(p.CAFile)
	return &contexts.Login{Provider: p.URL, ClientID: cmp.Or(p.ClientID, x.app.Settings.DefaultClientID()), Scopes: p.Scopes, CA: ca}, err
}

// describeExport returns all that a context of this file trusts. Sender and receiver see the same text, and can compare it.
func describeExport(e contexts.Export) []byte {
	return output.Table(0, func(w io.Writer) {
		output.Row(w, "context", e.Name)
		for _, addr := range e.Addr {
			output.Row(w, "address", addr)
		}
		certificateRows(w, "CA", e.CA)
		if e.Audience != "" {
			output.Row(w, "audience", e.Audience)
		}
		if e.Fingerprint != "" {
			output.Row(w, "fingerprint", e.Fingerprint+" (end-to-end)")
		}
		if e.Login == nil {
			output.Row(w, "login", "with a token")
			return
		}
		output.Row(w, "login", "at "+e.Login.Provider+", with the client ID "+e.Login.ClientID)
		if len(e.Login.Scopes) > 0 {
			output.Row(w, "scopes", strings.Join(e.Login.Scopes, ", "))
		}
		certificateRows(w, "provider's CA", e.Login.CA)
	})
}

func certificateRows(w io.Writer, label string, all contexts.Certificates) {
	if len(all) == 0 {
		output.Row(w, label, "those of the system")
	}
	for _, c := range all {
		output.Row(w, label, fmt.Sprintf("SHA-256 %x %+.64q", sha256.Sum256(c.Raw), c.Subject.CommonName))
	}
}
