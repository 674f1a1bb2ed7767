package main

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/policyfile"
)

func whoamiCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "whoami", Short: "Show the caller, its rights and its expiry", Args: args(0, 0)}
	return a.remote(cmd, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		id, err := c.WhoAmI(cmd.Context())
		if err != nil {
			return err
		}
		return a.print(id, func(w io.Writer) {
			row(w, "name", id.Name)
			row(w, "caller", id.Caller)
			if id.Binding != "" {
				row(w, "binding", auth.BindingPath(id.Issuer, id.Binding))
			}
			if id.Role != "" {
				row(w, "role", id.Role)
			}
			for _, rule := range id.Rules {
				row(w, "rule", policyfile.FormatRule(rule))
			}
			if len(id.Rules) == 0 {
				row(w, "rule", "none: the role was deleted")
			}
			row(w, "expires", describeEnd(id.Expires))
		})
	})
}

func describeEnd(t dsv.Time) string {
	if t.IsZero() {
		return "never"
	}
	return when(t) + " (in " + time.Until(t.Time).Round(time.Second).String() + ")"
}
