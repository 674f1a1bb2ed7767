package main

import (
	"context"
	"crypto/rand"
	"io"
	"math/big"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/carried"
	"github.com/dsvault/dsv/internal/cli/lifetime"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/rotate"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/cli/unchanged"
	"github.com/dsvault/dsv/internal/dotenv"
)

func secretCommand(a *app) *cobra.Command {
	return group("secret", "Create, read, change and remove secrets",
		secretWrite(a, "create", "Create a secret that does not exist", (*client.Client).Create),
		secretWrite(a, "update", "Make a new version of a secret that exists", (*client.Client).Update),
		secretWrite(a, "put", "Create or update a secret", (*client.Client).Put),
		secretGet(a),
		secretDelete(a), secretUndelete(a), secretPurge(a), secretLabel(a), secretDue(a), secretLimits(a), secretMetadata(a),
		secretDestroy(a), secretList(a), secretHistory(a), secretRollback(a), secretGenerate(a), secretCopy(a), secretMove(a), secretImport(a), secretExport(a))
}

// OnSecret makes run the body of cmd, whose first argument is [NS:]KEY.
func OnSecret(a *app, cmd *cobra.Command, run func(*cobra.Command, *client.Client, dsv.Path) error) *cobra.Command {
	cmd.ValidArgsFunction = completeKeys(a)
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		p, err := a.Path(list[0])
		if err != nil {
			return err
		}
		return run(cmd, c, p)
	})
}

// oneWrite is the body of a command that makes one write.
type oneWrite func(*cobra.Command, *client.Client, dsv.Path, *client.WriteOptions) (dsv.Written, error)

// writing is writingWith for a write whose result is a version.
func writing(a *app, cmd *cobra.Command, write oneWrite) *cobra.Command {
	return writingWith(a, cmd, func(p dsv.Path, w dsv.Written, err error) error { return printWritten(a, p, w, err) }, write)
}

// writingWith is OnSecret for a command that makes one write. It adds the flags that all of these share, and prints the result.
func writingWith(a *app, cmd *cobra.Command, printResult func(dsv.Path, dsv.Written, error) error, write oneWrite) *cobra.Command {
	var o client.WriteOptions
	ifVersion := ifVersionFlag(cmd)
	cmd.Flags().StringVar(&o.IdempotencyKey, "idempotency-key", "", "a repeat of this command with the same key gets the first result, for 24 hours; use a new key for each command (default: random)")
	return OnSecret(a, cmd, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		o.IfVersion = ifVersion()
		w, err := write(cmd, c, p, &o)
		return printResult(p, w, err)
	})
}

// ifVersionFlag adds --if-version. The function that it returns gives nil if the flag is absent.
func ifVersionFlag(cmd *cobra.Command) func() *uint64 {
	version := cmd.Flags().Uint64("if-version", 0, "only if this is the current version; 0 means that there must be none")
	return func() *uint64 {
		if !cmd.Flags().Changed("if-version") {
			return nil
		}
		return version
	}
}

// writeFunc is Client.Create, Update or Put.
type writeFunc func(c *client.Client, ctx context.Context, p dsv.Path, value dsv.Secret, o *client.WriteOptions) (dsv.Written, error)

// unchangedSince returns a write that is refused if its secret has changed since a read: see [unchanged.Write].
func unchangedSince(read dsv.Position, write writeFunc) writeFunc {
	return func(c *client.Client, ctx context.Context, p dsv.Path, value dsv.Secret, o *client.WriteOptions) (dsv.Written, error) {
		return unchanged.Write(read, *o, func(o *client.WriteOptions) (dsv.Written, error) { return write(c, ctx, p, value, o) })
	}
}

type writeOptions struct {
	inputOptions
	isJSON bool
	field  string
}

// secretWrite is a command that stores a value.
func secretWrite(a *app, verb, short string, write writeFunc) *cobra.Command {
	var flags writeOptions
	var version versionOptions
	cmd := writing(a, &cobra.Command{
		Use: verb + " [NS:]KEY [-|@FILE]", Short: short, Args: args(1, 2),
		Example: "  dsvctl secret " + verb + " team-a/app:DB_PASSWORD\n  dsvctl secret " + verb + " team-a/app:TLS_KEY @tls.key",
		Long:    short + ".\n\nThe value comes from standard input (-), from a file (@FILE), or from a prompt on\na terminal. A single line loses its trailing newline, as in $(…). A value of\nseveral lines keeps every byte, and so does any value with --exact. Empty input\nis an error without --allow-empty.\n\n" + versionHelp,
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		o.JSON = flags.isJSON
		if err := version.addTo(o); err != nil {
			return dsv.Written{}, err
		}
		prompts := cmd.Flags().Arg(1) == "" && terminal.Is(a.Stdin)
		asked, err := positionIf(cmd.Context(), prompts && verb != "create", c, p)
		if err != nil {
			return dsv.Written{}, err
		}
		value, err := flags.Value(cmd.Context(), a, cmd.Flags().Arg(1), p.String())
		if err != nil {
			return dsv.Written{}, err
		}
		defer value.Wipe()
		if flags.field != "" {
			f := fieldWrite{name: flags.field, text: value, asked: asked, mayCreate: verb != "update", mayUpdate: verb != "create"}
			f.store = func(ctx context.Context, write writeFunc, object dsv.Secret, o client.WriteOptions) (dsv.Written, error) {
				if cmd.Flags().Changed("json") {
					o.JSON = flags.isJSON
				}
				return version.write(ctx, a, c, write, p, object, o)
			}
			return f.run(cmd.Context(), c, p, *o)
		}
		mayKeepMark := verb != "create" && !cmd.Flags().Changed("json") && dotenv.IsObject(value)
		if mayKeepMark {
			o.JSON = markedJSON(cmd.Context(), a, c, p)
		}
		w, err := version.write(cmd.Context(), a, c, unchangedSince(asked, write), p, value, *o)
		tellFieldsReplaced(a, p, w)
		return w, err
	})
	version.register(cmd)
	fieldFlag(cmd, &flags.field)
	cmd.Flags().BoolVar(&flags.isJSON, "json", false, "the value is a JSON object, and Vault's clients see its fields")
	flags.AllowEmptyFlag(cmd)
	flags.ExactFlag(cmd)
	flags.TrimFlag(cmd)
	return cmd
}

// write stores a value with its due date, and says if it overrides a lower layer.
func (v *versionOptions) write(
	ctx context.Context, a *app, c *client.Client, write writeFunc, p dsv.Path, value dsv.Secret, o client.WriteOptions,
) (dsv.Written, error) {
	w, err := v.due.write(ctx, a, c, write, p, value, o)
	if err == nil && !w.Unchanged {
		tellOverrides(ctx, a, c, dsv.Reference{Reference: p.String()})
	}
	return w, err
}

// positionIf returns the position for a write that follows a question, or the zero one if none is asked.
func positionIf(ctx context.Context, asks bool, c *client.Client, p dsv.Path) (dsv.Position, error) {
	if !asks {
		return dsv.Position{}, nil
	}
	return unchanged.Now(ctx, c, p)
}

// tellFieldsReplaced says so if a write of a whole value has taken the place of a JSON object.
func tellFieldsReplaced(a *app, p dsv.Path, w dsv.Written) {
	if w.Replaced.JSON {
		a.Note("note: this replaces all fields of %s, which version %d has; --field NAME sets one and keeps the others", p, w.Version-1)
	}
}

// markedJSON reports whether Vault's clients see fields in the last version of a secret. It reads no value.
func markedJSON(ctx context.Context, a *app, c *client.Client, p dsv.Path) bool {
	if live, err := c.Head(ctx, p, nil); err == nil {
		return live.JSON
	}
	// Only the history tells of a version that is not live, or to a token without the verb read.
	history, err := c.History(ctx, p, nil)
	if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
		a.Note("note: Vault's clients see the fields of this value only with --json")
	}
	return len(history.Versions) > 0 && history.Versions[len(history.Versions)-1].JSON
}

// printWritten shows what a write did, unless it failed.
func printWritten(a *app, p dsv.Path, w dsv.Written, err error) error {
	if err != nil {
		return err
	}
	w.Namespace, w.Key = p.NS.String(), p.Key.String()
	return a.Print(w, func(out io.Writer) {
		text := p.String()
		if w.Version > 0 {
			text += " version " + strconv.FormatUint(w.Version, 10)
		}
		if w.Unchanged {
			text += " unchanged"
		}
		if !w.Expires.IsZero() {
			text += ", expires " + output.When(w.Expires)
		}
		if !w.Due.IsZero() {
			text += ", due " + output.When(w.Due)
		}
		output.Row(out, text)
	})
}

type rollbackOptions struct {
	readOptions
	version    uint64
	except     []string
	dry, yes   bool
	allowEnded bool
}

func secretRollback(a *app) *cobra.Command {
	var flags rollbackOptions
	var ifVersion func() *uint64
	cmd := OnSecret(a, &cobra.Command{
		Use: "rollback ([NS:]KEY | NS:) (--version N | --at TIME)", Short: "Put a secret or a namespace back to how it was", Args: args(1, 1),
		Long: `Make an earlier value of a secret its newest version. To bring back a password
that a rotation has retired, give --allow-ended.

For NS:, put that one namespace back to how it was at the time of --at. Changed
values get new versions, deleted secrets return, and newer ones are deleted.
Labels, limits and rotated passwords stay as they are. The command shows its
plan and asks.

If a key cannot be restored safely, nothing changes until --except leaves it
out. Up to 256 keys and 4 MiB are changed atomically.`,
		Example: "  dsvctl secret rollback shop/prod:STRIPE_KEY --version 2\n  dsvctl secret rollback shop/prod: --at 2h --dry-run",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		if (flags.version == 0) == flags.At.IsZero() { // "the one before" would go back and forth when it is repeated
			return usage("say which value, with one of --version and --at: dsvctl secret history " + p.String() + " lists them")
		}
		old, err := flags.Get(cmd.Context(), a, c, p, flags.version)
		if err != nil {
			return err
		}
		defer old.Value.Wipe()
		if !flags.allowEnded {
			rollback := rotate.Rollback{Client: c, Secret: p, Old: old, Note: a.Note}
			if err := rollback.Check(cmd.Context()); err != nil {
				return err
			}
		}
		a.Note("taking the value of version %d, of %s", old.Version, output.When(old.ValidFrom))
		warnIfStolen(cmd.Context(), a, c, p, old.Version)
		o := writeOptionsOf(carried.OfFound(old))
		o.IfVersion = ifVersion()
		switch {
		case old.TTLSeconds > 0: // The limit gives the new version the whole time again.
			o.Expires = time.Time{}
		case old.Expires.After(time.Now()):
			a.Note("note: the new version keeps the expiry of that value, at %s", output.When(old.Expires))
		case !old.Expires.IsZero():
			o.Expires = time.Time{}
			a.Note("WARNING: that version has expired at %s, and the new one does not take over that expiry", output.When(old.Expires))
		}
		w, err := unchangedSince(old.Position, (*client.Client).Update)(c, cmd.Context(), p, old.Value, o)
		if dsv.KindOf(err) == dsv.KindNotFound { // it is deleted
			w, err = unchangedSince(old.Position, (*client.Client).Create)(c, cmd.Context(), p, old.Value, o)
		}
		lifetime.TellDropped(a.Note, p.String(), w)
		return printWritten(a, p, w, err)
	})
	cmd.Flags().Uint64Var(&flags.version, "version", 0, "the value of this version")
	flags.AtFlag(cmd, "the value of that time")
	cmd.Flags().StringSliceVar(&flags.except, "except", nil, "for NS:, leave these keys or patterns as they are")
	cmd.Flags().BoolVar(&flags.dry, "dry-run", false, "for NS:, only show the plan")
	cmd.Flags().BoolVar(&flags.yes, "yes", false, "do not ask")
	cmd.Flags().BoolVar(&flags.allowEnded, "allow-ended", false, "publish even a password that a rotation has retired")
	orNamespace(a, cmd, []string{"version", "if-version", "allow-ended"}, []string{"except", "dry-run"}, flags.ofNamespace)
	ifVersion = ifVersionFlag(cmd)
	return cmd
}

// writeOptionsOf cannot lie with the other converters in package carried, because the client imports that.
func writeOptionsOf(p carried.Properties) *client.WriteOptions {
	return &client.WriteOptions{JSON: p.JSON, Expires: p.Expires.Time, Due: p.Due.Time}
}

type generateOptions struct {
	length   int
	alphabet string
	update   bool

	field         string
	replaceFields bool
}

func secretGenerate(a *app) *cobra.Command {
	var flags generateOptions
	var ifVersion func() *uint64
	var version versionOptions
	cmd := OnSecret(a, &cobra.Command{
		Use: "generate [NS:]KEY", Short: "Create a secret with a random value, which is not shown", Args: args(1, 1),
		Long: `Create a secret with a random value, which is not shown.

--update reads the old value first, and refuses to replace a JSON object: name
one field with --field.

` + versionHelp,
		Example: "  dsvctl secret generate team-a/app:SESSION_KEY\n  dsvctl secret generate team-a/app:db --field password --update",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		letters := map[string]string{"hex": "0123456789abcdef", "digits": "0123456789", "alnum": "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"}[flags.alphabet]
		if letters == "" || flags.length < 4 || flags.length > 4096 {
			return usage("--alphabet must be alnum, hex or digits, and --length from 4 to 4096")
		}
		o := &client.WriteOptions{IfVersion: ifVersion()}
		if err := version.addTo(o); err != nil {
			return err
		}
		value := make([]byte, flags.length)
		defer clear(value)
		for i := range value {
			n, _ := rand.Int(rand.Reader, big.NewInt(int64(len(letters)))) // that reader does not fail
			value[i] = letters[n.Int64()]
		}
		store := func(ctx context.Context, write writeFunc, value dsv.Secret, o client.WriteOptions) (dsv.Written, error) {
			return version.write(ctx, a, c, write, p, value, o)
		}
		if flags.field != "" {
			f := fieldWrite{name: flags.field, text: dsv.SecretOf(value), store: store}
			f.mayCreate, f.mayUpdate, f.keepsOld = !flags.update, true, !flags.update
			w, err := f.run(cmd.Context(), c, p, *o)
			return printWritten(a, p, w, err)
		}
		write := (*client.Client).Create
		if flags.update {
			write = (*client.Client).Update
		}
		if flags.update && !flags.replaceFields {
			write = updateUnlessFields
		}
		w, err := store(cmd.Context(), write, dsv.SecretOf(value), *o)
		if !flags.replaceFields {
			tellFieldsReplaced(a, p, w)
		}
		if dsv.CodeOf(err) == dsv.CodeExists && !flags.update {
			return dsv.E(dsv.KindConflict, dsv.CodeExists, p.String()+" exists: --update gives it a new value")
		}
		return printWritten(a, p, w, err)
	})
	cmd.Flags().IntVar(&flags.length, "length", 32, "characters")
	cmd.Flags().StringVar(&flags.alphabet, "alphabet", "alnum", "alnum (letters and digits), hex or digits")
	completes(cmd, "alphabet", "alnum", "hex", "digits")
	updateFlag(cmd, &flags.update)
	ifVersion = ifVersionFlag(cmd)
	version.register(cmd)
	fieldFlag(cmd, &flags.field)
	cmd.Flags().BoolVar(&flags.replaceFields, "replace-fields", false, "with --update, replace a JSON object by the random value")
	cmd.MarkFlagsMutuallyExclusive("field", "replace-fields")
	return cmd
}
