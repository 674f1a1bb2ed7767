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
)

// expiry is a flag for a time that lies ahead: a duration from now, or a date.
type expiry struct {
	after time.Duration
	at    time.Time
}

const expiryForms = "90d, 12h, 2030-12-15 or 2030-12-15T14:30:00Z"

func (*expiry) Type() string { return "when" }

func (e *expiry) String() string { return dsv.Time{Time: e.time()}.String() }

func (e *expiry) Set(s string) error {
	if after, err := parse.Duration(s); err == nil && after > 0 {
		*e = expiry{after: after}
		return nil
	}
	now := time.Now()
	at, err := parse.Time(s, now, parse.Future)
	if err != nil {
		return err
	}
	if !at.After(now) {
		return errors.New("write a time in the future, like " + expiryForms)
	}
	*e = expiry{at: at}
	return nil
}

// time returns the instant by this machine's clock, or zero if the flag was not given.
func (e *expiry) time() time.Time {
	if e.after > 0 {
		return time.Now().Add(e.after)
	}
	return e.at
}

// expiryOrNone is an expiry that may also be none.
type expiryOrNone struct {
	expiry
	none bool
}

func (e *expiryOrNone) String() string {
	if e.none {
		return "none"
	}
	return e.expiry.String()
}

func (e *expiryOrNone) Set(s string) error {
	*e = expiryOrNone{none: strings.EqualFold(s, "none")}
	if e.none {
		return nil
	}
	return e.expiry.Set(s)
}

// versionOptions are the flags of a command that makes a version.
type versionOptions struct {
	expires expiryOrNone
	unmarks bool // the value is not to be marked as a JSON object
	due     dueDate
	labels  []string
	notes   func() io.Writer
}

const versionHelp = `A new value does not inherit the expiry or due date of the previous one. If it
contains a certificate, that sets the due date. Storing the current value again
makes no version, and keeps each date that you do not give. If a --ttl limit is
set, its time starts again in both cases.`

func (v *versionOptions) register(cmd *cobra.Command) {
	v.notes = cmd.ErrOrStderr
	cmd.Flags().Var(&v.expires, "expires", "when the version expires: 90d, 12h, 2030-12-15 or none")
	cmd.Flags().Var(&v.due, "due", "when the value should be replaced; it stays readable: "+dueForms)
	cmd.Flags().StringArrayVar(&v.labels, "label", nil, "also set a label of the secret, as NAME=VALUE; may be repeated")
}

// addTo puts the expiry and the labels into options. dueDate.write adds the due date.
func (v *versionOptions) addTo(o *client.WriteOptions) error {
	o.TTL = v.expires.after
	o.Expires = v.expires.at
	o.NoExpiry = v.expires.none
	labels, err := parseLabels(v.notes(), v.labels)
	if !labels.IsZero() {
		o.Metadata = &dsv.MetadataChange{Labels: labels}
	}
	return err
}

// write stores a value with its due date.
func (v *versionOptions) write(
	ctx context.Context, a *cmdutil.App, c *client.Client, write writeFunc, p dsv.Path, value dsv.Secret, o client.WriteOptions,
) (dsv.Written, error) {
	due := v.due
	if v.unmarks {
		if err := unmark(ctx, c, p, value, &o, &due); err != nil {
			return dsv.Written{}, err
		}
	}
	return due.write(ctx, a, c, write, p, value, o)
}

// unmark prepares a write that removes the JSON mark. If the live version has the mark and the same value, only a forced
// write does that, so it gets the dates that the user has not given.
func unmark(ctx context.Context, c *client.Client, p dsv.Path, value dsv.Secret, o *client.WriteOptions, due *dueDate) error {
	live, err := c.Get(ctx, p, nil)
	defer live.Value.Wipe()
	if kind := dsv.KindOf(err); err != nil && kind != dsv.KindNotFound && kind != dsv.KindDenied {
		return err
	}
	if o.Force = live.JSON && live.Value.Equal(value); !o.Force {
		return nil
	}
	if givesExpiry := o.NoExpiry || o.TTL > 0 || !o.Expires.IsZero(); !givesExpiry && live.TTLSeconds == 0 {
		o.Expires = live.Expires.Time
	}
	if !due.given {
		due.at = live.Due
	}
	return nil
}
