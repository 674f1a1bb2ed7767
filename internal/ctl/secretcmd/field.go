package secretcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// fieldWrite sets one field of a secret that is a JSON object. No node holds a value, so that is a read and a
// conditional write.
type fieldWrite struct {
	name       string
	text       dsv.Secret
	promptedAt dsv.Position // the offset before the prompt for text, if there was one
	mayCreate  bool         // the secret need not exist
	mayUpdate  bool         // the secret may exist
	keepsOld   bool         // a field that exists is not replaced
	store      func(ctx context.Context, write writeFunc, object dsv.Secret, o client.WriteOptions) (dsv.Written, error)
}

func fieldFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "field", "", "set only this field of a JSON object, and keep the others; needs the read right too")
}

// run writes the field. It retries if another write comes between its read and its write, unless the caller has named
// the version, or was prompted.
func (f fieldWrite) run(ctx context.Context, c *client.Client, p dsv.Path, o client.WriteOptions) (dsv.Written, error) {
	if o.IdempotencyKey != "" && o.IfVersion == nil {
		return dsv.Written{}, cmdutil.Usage("with --field, --idempotency-key needs --if-version: otherwise a retry would count as a new write")
	}
	return retryOnConflict(ctx, p, func() (dsv.Written, bool, error) {
		w, conflict, err := f.try(ctx, c, p, o)
		return w, conflict && o.IfVersion == nil && f.promptedAt == (dsv.Position{}), err
	})
}

// retryOnConflict calls try, which reads a secret and writes it, until no other write comes between the two.
func retryOnConflict(ctx context.Context, p dsv.Path, try func() (_ dsv.Written, conflict bool, _ error)) (dsv.Written, error) {
	deadline := time.Now().Add(time.Minute)
	delays := backoff.ExponentialBackOff{InitialInterval: 5 * time.Millisecond, MaxInterval: time.Second / 4, Multiplier: 2, RandomizationFactor: 1}
	for {
		w, conflict, err := try()
		if !conflict {
			return w, err
		}
		if time.Now().After(deadline) || !sleep.For(ctx, delays.NextBackOff()) {
			return w, dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, "others kept changing "+p.String()+", so nothing was stored: try again")
		}
	}
}

func (f fieldWrite) try(ctx context.Context, c *client.Client, p dsv.Path, o client.WriteOptions) (_ dsv.Written, conflict bool, _ error) {
	read := new(dsv.ReadOptions)
	if o.IfVersion != nil {
		read.Version = *o.IfVersion
	}
	if !f.mayUpdate || o.IfVersion != nil && read.Version == 0 {
		w, err := f.create(ctx, o)
		return w, false, err
	}
	old, err := c.Get(ctx, p, read)
	defer old.Value.Wipe()
	switch code := dsv.CodeOf(err); {
	case code == dsv.CodeDenied:
		return dsv.Written{}, false, withAdvice(err, "--field reads the other fields, so it needs the read right")
	case code == dsv.CodeExpired:
		return dsv.Written{}, false, withAdvice(err, "to keep its other fields, first run dsvctl secret undelete "+p.String())
	case code == dsv.CodeNotFound && read.Version > 0:
		return dsv.Written{}, false, dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, p.String()+" is not at the version that --if-version names")
	case code == dsv.CodeNotFound && f.mayCreate:
		return f.createFirst(ctx, p, o)
	case err != nil:
		return dsv.Written{}, false, err
	}
	object, found, err := dotenv.WithField(old.Value, f.name, f.text)
	if err != nil {
		return dsv.Written{}, false, dsv.E(dsv.KindUnprocessable, dsv.CodeUnprocessable, p.String()+" "+err.Error())
	}
	defer object.Wipe()
	if found && f.keepsOld {
		return dsv.Written{}, false, dsv.E(dsv.KindConflict, dsv.CodeExists, p.String()+" has the field "+f.name+": --update gives it a new value")
	}
	o.IfVersion, o.JSON = &old.Version, old.JSON
	w, err := f.store(ctx, unchangedSince(cmp.Or(f.promptedAt, old.Position), (*client.Client).Update), object, o)
	return w, dsv.CodeOf(err) == dsv.CodeVersionMismatch || dsv.KindOf(err) == dsv.KindNotFound, err
}

// create stores an object with the one field.
func (f fieldWrite) create(ctx context.Context, o client.WriteOptions) (dsv.Written, error) {
	object, _, err := dotenv.WithField(dsv.SecretOf([]byte("{}")), f.name, f.text)
	if err != nil {
		return dsv.Written{}, cmdutil.Usage("the secret " + err.Error())
	}
	defer object.Wipe()
	o.JSON = true
	if !f.mayCreate {
		return f.store(ctx, (*client.Client).Update, object, o) // The node says why that cannot be.
	}
	return f.store(ctx, (*client.Client).Create, object, o)
}

// createFirst is create for a secret that has never had a version. A deleted one would come back without its other fields.
func (f fieldWrite) createFirst(ctx context.Context, p dsv.Path, o client.WriteOptions) (_ dsv.Written, conflict bool, _ error) {
	o.IfLastVersion = new(uint64)
	w, err := f.create(ctx, o)
	if dsv.CodeOf(err) != dsv.CodeVersionMismatch {
		return w, dsv.CodeOf(err) == dsv.CodeExists, err
	}
	return w, false, dsv.E(dsv.KindNotFound, dsv.CodeDeleted, p.String()+" is deleted: dsvctl secret undelete brings it back with its other fields, "+
		"and dsvctl secret create --field starts again without them")
}

// withAdvice appends advice to a node's refusal.
func withAdvice(err error, advice string) error {
	e := *dsv.AsError(err)
	e.Detail += "; " + advice
	return &e
}

// updateUnlessFields is an update after refuseFields. The new value does not depend on the old one, so it checks again
// if another write comes between the two.
func updateUnlessFields(c *client.Client, ctx context.Context, p dsv.Path, value dsv.Secret, o *client.WriteOptions) (dsv.Written, error) {
	return retryOnConflict(ctx, p, func() (dsv.Written, bool, error) {
		read, err := refuseFields(ctx, c, p)
		if err != nil {
			return dsv.Written{}, false, err
		}
		w, err := unchangedSince(read, (*client.Client).Update)(c, ctx, p, value, o)
		return w, dsv.CodeOf(err) == dsv.CodeVersionMismatch && o.IfVersion == nil, err
	})
}

// refuseFields refuses to replace a JSON object by a value without fields. What cannot be read passes.
// It returns the offset of its read.
func refuseFields(ctx context.Context, c *client.Client, p dsv.Path) (dsv.Position, error) {
	old, err := c.Get(ctx, p, nil)
	defer old.Value.Wipe()
	if kind := dsv.KindOf(err); err != nil && kind != dsv.KindDenied && kind != dsv.KindNotFound && dsv.CodeOf(err) != dsv.CodeNotEnoughShards {
		return old.Position, err
	}
	if !dotenv.IsObject(old.Value) {
		return old.Position, nil
	}
	return old.Position, dsv.E(dsv.KindConflict, dsv.CodeExists,
		p.String()+" is a JSON object, whose fields would be lost: --field NAME sets one of them, and --replace-fields replaces them all")
}
