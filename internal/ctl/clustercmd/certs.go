package clustercmd

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/operator/reconcile"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// NewCerts returns the command dsvctl certs.
func NewCerts(a *cmdutil.App) *cobra.Command {
	local := func(use, short, long string, run func(context.Context, *setup.Directory) error) *cobra.Command {
		c := &cobra.Command{Use: use, Short: short, Long: long, Args: cmdutil.Args(0, 0)}
		return Uncompared(a, c, func(r *setup.Directory, _ []string) error { return run(c.Context(), r) })
	}
	certs := local("certs", "Show when certificates expire; renew them or change their CA",
		"Show when each certificate from dsvctl init expires. To renew them or to change\ntheir CA, see docs/operate/certificates.md.", func(_ context.Context, r *setup.Directory) error {
			list, err := r.Certificates()
			if err != nil {
				return err
			}
			return a.Print(list, func(w io.Writer) {
				output.Row(w, "CERTIFICATE", "STATE", "ENDS", "FILE")
				for _, c := range list {
					output.Row(w, c.Who, c.State, output.FormatTime(c.Expires), c.Path)
				}
			})
		})
	certs.Example = "  dsvctl certs --dir prod"
	add := local("add", "Add a second CA: both are trusted, and renew signs with the new one", "", func(ctx context.Context, r *setup.Directory) error {
		if err := Compare(ctx, a, r, reconcile.Options{}); err != nil {
			return err
		}
		if err := r.AddCA(); err != nil {
			return err
		}
		a.Note("Copy ca.crt to every machine (dsvctl certs push) and client, and people/cluster.yaml to the key custodians. " +
			"Then run dsvctl certs renew.")
		return nil
	})
	add.Example = "  dsvctl certs authority add --dir prod"
	var q cmdutil.Question
	remove := local("remove", "Remove the older CA, once no certificate needs it", "", func(ctx context.Context, r *setup.Directory) error {
		if err := Compare(ctx, a, r, reconcile.Options{DropsAuthority: true}); err != nil {
			return err
		}
		if err := q.Ask(r.Dir, "removing the older CA from %s cannot be undone", r.Dir); err != nil {
			return err
		}
		return r.DropCA()
	})
	remove.Example = "  dsvctl certs authority remove --dir prod"
	q.Register(a, remove)
	certs.AddCommand(cmdutil.ReportsSteps(a, certsRenew(a)), cmdutil.ReportsSteps(a, certsPush(a)),
		cmdutil.Group("authority", "Change the certificate authority (CA)", cmdutil.ReportsSteps(a, add), cmdutil.ReportsSteps(a, remove)))
	return certs
}
