package secretcmd

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// dueDate is a flag for a due date: a duration from now, a date, which may be past, or none.
type dueDate struct {
	given bool
	at    dsv.Time
}

const dueForms = "90d, 2030-12-15 or none"

func (*dueDate) Type() string { return "when" }

func (d *dueDate) String() string {
	if d.given && d.at.IsZero() {
		return "none"
	}
	return d.at.String()
}

func (d *dueDate) Set(s string) error {
	*d = dueDate{given: true}
	if strings.EqualFold(s, "none") || strings.EqualFold(s, "never") {
		return nil
	}
	if after, err := parse.Duration(s); err == nil && after == 0 {
		return errors.New("write none to remove the date, or now")
	}
	at, err := parse.Time(s, time.Now(), parse.Future)
	d.at = dsv.Time{Time: at}
	return err
}

// write makes a write with the due date of the flag.
func (d *dueDate) write(
	ctx context.Context, a *cmdutil.App, c *client.Client, write writeFunc, p dsv.Path, value dsv.Secret, o client.WriteOptions,
) (dsv.Written, error) {
	o.Due = d.at.Time
	w, err := write(c, ctx, p, value, &o)
	if err != nil {
		return w, err
	}
	if d.given && d.at.IsZero() { // The same value has kept its date, and a certificate has got one.
		if w, err = withoutDue(ctx, c, p, w); err != nil {
			return w, err
		}
	}
	reported := w
	if d.given {
		reported.Replaced.Due = dsv.Time{}
	}
	preflight.ReportDropped(a.Note, p.String(), reported)
	return w, nil
}

// withoutDue removes the due date of the version that a write has made or kept, if it has one.
func withoutDue(ctx context.Context, c *client.Client, p dsv.Path, w dsv.Written) (dsv.Written, error) {
	if w.Unchanged { // Below level 9, such a result has no dates.
		live, err := c.Head(ctx, p, nil)
		if err != nil || live.Version != w.Version {
			return w, err
		}
		w.Due = live.Due
		w.Position = live.Position
	}
	if w.Due.IsZero() {
		return w, nil
	}
	w.Due = dsv.Time{}
	_, err := setDue(ctx, c, p, dsv.Time{}, w.Position, client.WriteOptions{IfVersion: &w.Version})
	return w, err
}

// setDue changes the due date of a secret that is as it was read.
func setDue(ctx context.Context, c *client.Client, p dsv.Path, due dsv.Time, read dsv.Position, o client.WriteOptions) (dsv.Written, error) {
	return c.SetMetadata(ctx, p, dsv.MetadataChange{Due: &due}, preflight.IfUnchanged(read, o))
}

func secretDue(a *cmdutil.App) *cobra.Command {
	var ifVersion func() *uint64
	cmd := secretio.ChangesSecret(a, &cobra.Command{
		Use: "due [NS:]KEY WHEN|none|certificate", Short: "Set or remove the date by which a secret needs a new value", Args: cmdutil.Args(2, 2),
		Long: `Set the due date of a secret's value, as a date or a time from now. Give "none"
to remove it, or "certificate" to read the value and use the earliest expiry of
the certificates in it. This creates no version, and a new value does not
inherit the date.

The secret stays readable after that date. dsvctl secret list --expiring and the
alert remind you of it.`,
		Example: "  dsvctl secret due team-a/app:API_KEY 90d\n  dsvctl secret due team-a/app:TLS_CERT certificate",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		var due dueDate
		var read dsv.Position
		o := &client.WriteOptions{IfVersion: ifVersion()}
		if when := cmd.Flags().Arg(1); when == "certificate" {
			live, err := c.Get(cmd.Context(), p, nil)
			if err != nil {
				return err
			}
			defer live.Value.Wipe()
			read = live.Position
			if due.at = request.CertificateExpiry(live.Value); due.at.IsZero() {
				return cmdutil.Usage(p.String() + " has no certificate in PEM or DER: give the date yourself")
			}
			if o.IfVersion == nil {
				o.IfVersion = &live.Version
			}
		} else if err := due.Set(when); err != nil {
			return cmdutil.Usage("the due date cannot be read: " + err.Error())
		}
		w, err := setDue(cmd.Context(), c, p, due.at, read, *o)
		if err != nil {
			return err
		}
		return a.Print(w, func(out io.Writer) {
			if w.Due.IsZero() {
				output.Row(out, p.String()+" has no due date")
			} else {
				output.Row(out, p.String()+" is due at "+output.FormatTime(w.Due))
			}
		})
	})
	ifVersion = ifVersionFlag(cmd)
	return cmd
}
