package main

import (
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func lifeFlag(fs *pflag.FlagSet, to *time.Duration) {
	fs.DurationVar(to, "certificate-life", setup.DefaultCertificateLife, "for how long new certificates are valid")
}

// certsCommand works on the directory that init made, not on a running cluster.
func certsCommand(a *app) *cobra.Command {
	local := func(use, short, long string, run func(*setup.Directory) error) *cobra.Command {
		return a.local(&cobra.Command{Use: use, Short: short, Long: long, Args: args(0, 0)},
			func(r *setup.Directory, _ []string) error { return run(r) })
	}
	certs := local("certs", "Show when certificates expire; renew them or change their CA",
		"Show when each certificate from dsvctl init expires. To renew them or to change\ntheir CA, see docs/operate/certificates.md.", func(r *setup.Directory) error {
			list, err := r.Certificates()
			if err != nil {
				return err
			}
			return a.print(list, func(w io.Writer) {
				output.Row(w, "CERTIFICATE", "STATE", "ENDS", "FILE")
				for _, c := range list {
					output.Row(w, c.Who, c.State, output.When(c.Ends), c.Path)
				}
			})
		})
	certs.Example = "  dsvctl certs --dir prod"
	add := local("add", "Add a second CA: both are trusted, and renew signs with the new one", "", func(r *setup.Directory) error {
		if err := r.AddAuthority(); err != nil {
			return err
		}
		a.note("Carry ca.crt to every machine (dsvctl certs push) and client, and people/cluster.yaml to the key custodians. 20 seconds later run dsvctl certs renew.")
		return nil
	})
	add.Example = "  dsvctl certs authority add --dir prod"
	var q question
	remove := local("remove", "Remove the older CA, once no certificate needs it", "", func(r *setup.Directory) error {
		if err := q.ask(r.Dir, "removing the older CA from %s cannot be undone", r.Dir); err != nil {
			return err
		}
		return r.DropAuthority()
	})
	remove.Example = "  dsvctl certs authority remove --dir prod"
	q.register(a, remove)
	certs.AddCommand(reportsSteps(a, certsRenew(a)), reportsSteps(a, certsPush(a)),
		group("authority", "Change the certificate authority (CA)", reportsSteps(a, add), reportsSteps(a, remove)))
	return certs
}
