package main

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/policyfile"
)

func whoamiCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use: "whoami", Short: "Show the caller, its rights, its expiry and the cluster", Args: args(0, 0),
		Example: "  dsvctl whoami",
	}
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		id, err := c.WhoAmI(cmd.Context())
		if err != nil {
			return err
		}
		answer := struct {
			dsv.Identity
			Context string   `json:"context,omitempty"`
			Addr    []string `json:"addr"`
			Project string   `json:"project,omitempty"`
		}{id, a.Settings.Context.Name, a.Settings.Addr, a.Settings.Project.Path}
		return a.Print(answer, func(w io.Writer) {
			identityRows(w, id)
			output.Row(w, "cluster", shortAddrs(answer.Addr))
			if c.EndToEnd() {
				output.Row(w, "mode", "end-to-end")
			}
			if len(id.Protected) > 0 {
				output.Row(w, "protected", id.Protected.String())
			}
			if answer.Context != "" {
				output.Row(w, "context", answer.Context)
			}
			if answer.Project != "" {
				output.Row(w, "project", answer.Project)
			}
		})
	})
}

func identityRows(w io.Writer, id dsv.Identity) {
	output.Row(w, "name", id.Name)
	output.Row(w, "caller", id.Caller)
	if id.Accessor != "" && !auth.IsID(id.Accessor) { // That of a static token is in the line above.
		output.Row(w, "accessor", id.Accessor)
	}
	for _, binding := range listOr(id.Bindings, id.Binding) {
		output.Row(w, "binding", auth.BindingPath(id.Issuer, binding))
	}
	for _, role := range listOr(id.Roles, id.Role) {
		output.Row(w, "role", role)
	}
	for _, rule := range id.Rules {
		output.Row(w, "rule", policyfile.FormatRule(rule))
	}
	if len(id.Rules) == 0 {
		output.Row(w, "rule", "none: the role was deleted")
	}
	output.Row(w, "expires", describeEnd(id.Expires))
}

// listOr returns a list of roles or bindings, or else the single one with which an older node answers.
func listOr(list []string, single string) []string {
	if len(list) == 0 && single != "" {
		return []string{single}
	}
	return list
}

func describeEnd(t dsv.Time) string {
	if t.IsZero() {
		return "never"
	}
	return output.When(t) + " (in " + parse.FormatDuration(time.Until(t.Time).Round(time.Second)) + ")"
}
