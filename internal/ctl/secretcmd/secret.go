// Package secretcmd implements dsvctl secret, ns and mount.
package secretcmd

import (
	"context"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// New returns the command dsvctl secret.
func New(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("secret", "Create, read, change and remove secrets",
		secretWrite(a, "create", "Create a secret that does not exist", (*client.Client).Create),
		secretWrite(a, "update", "Make a new version of a secret that exists", (*client.Client).Update),
		secretWrite(a, "put", "Create or update a secret", (*client.Client).Put),
		secretGet(a),
		secretDelete(a), secretUndelete(a), secretPurge(a), secretLabel(a), secretDue(a), secretLimits(a), secretMetadata(a),
		secretDestroy(a), secretList(a), secretHistory(a), secretRollback(a), secretGenerate(a), secretMove(a),
		newCopy(a), newImport(a), newExport(a))
}

// writeBody is the body of a command that makes one write.
type writeBody func(*cobra.Command, *client.Client, dsv.Path, *client.WriteOptions) (dsv.Written, error)

// versionWriteCommand is like writeCommand, for a write whose result is a version.
func versionWriteCommand(a *cmdutil.App, cmd *cobra.Command, write writeBody) *cobra.Command {
	printResult := func(p dsv.Path, w dsv.Written, err error) error { return printWritten(a, p, w, err) }
	return writeCommand(a, cmd, printResult, write)
}

// writeCommand is like [secretio.ChangesSecret], for a command that makes one write. It adds the flags that all of these
// share, and prints the result.
func writeCommand(a *cmdutil.App, cmd *cobra.Command, printResult func(dsv.Path, dsv.Written, error) error, write writeBody) *cobra.Command {
	var o client.WriteOptions
	ifVersion := ifVersionFlag(cmd)
	cmd.Flags().StringVar(&o.IdempotencyKey, "idempotency-key", "", "makes retries safe: for 24 hours, "+
		"the same command with the same key returns the first result; use a new key for each command (default: random)")
	return secretio.ChangesSecret(a, cmd, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		o.IfVersion = ifVersion()
		w, err := write(cmd, c, p, &o)
		return printResult(p, w, err)
	})
}

// ifVersionFlag adds --if-version. The function that it returns gives nil if the flag is absent.
func ifVersionFlag(cmd *cobra.Command) func() *uint64 {
	version := cmd.Flags().Uint64("if-version", 0, "only if this is the current version; 0 means that the secret must not exist")
	return func() *uint64 {
		if !cmd.Flags().Changed("if-version") {
			return nil
		}
		return version
	}
}

// writeFunc is Client.Create, Update or Put.
type writeFunc func(c *client.Client, ctx context.Context, p dsv.Path, value dsv.Secret, o *client.WriteOptions) (dsv.Written, error)

// unchangedSince returns a write that is refused if its secret has changed since a read: see [preflight.IfUnchanged].
func unchangedSince(read dsv.Position, write writeFunc) writeFunc {
	return func(c *client.Client, ctx context.Context, p dsv.Path, value dsv.Secret, o *client.WriteOptions) (dsv.Written, error) {
		return write(c, ctx, p, value, preflight.IfUnchanged(read, *o))
	}
}

type writeOptions struct {
	secretio.InputOptions
	isJSON bool
	field  string
}

// secretWrite is a command that stores a value.
func secretWrite(a *cmdutil.App, verb, short string, write writeFunc) *cobra.Command {
	var flags writeOptions
	var version versionOptions
	cmd := versionWriteCommand(a, &cobra.Command{
		Use: verb + " [NS:]KEY [-|@FILE]", Short: short, Args: cmdutil.Args(1, 2),
		Example: "  dsvctl secret " + verb + " team-a/app:DB_PASSWORD\n  dsvctl secret " + verb + " team-a/app:TLS_KEY @tls.key",
		Long:    short + ".\n\nThe value comes from standard input (-), from a file (@FILE), or from a prompt on\na terminal. A single line loses its trailing newline, as in $(…). A value of\nseveral lines keeps every byte, and so does any value with --exact. Empty input\nis an error without --allow-empty.\n\n" + versionHelp,
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		o.JSON = flags.isJSON
		version.unmarks = cmd.Flags().Changed("json") && !flags.isJSON
		if err := version.addTo(o); err != nil {
			return dsv.Written{}, err
		}
		rules := overrideRules{setsPart: flags.field != ""}
		if verb == "create" {
			rules.onlyNew = "dsvctl secret put overrides it"
		}
		write := write
		hidden, err := rules.check(cmd.Context(), a, c, p)
		if err != nil {
			return dsv.Written{}, err
		}
		if !hidden.IsZero() && verb == "update" { // The environment has the key, although its last layer has not.
			write = (*client.Client).Create
		}
		prompts := cmd.Flags().Arg(1) == "" && terminal.Is(a.Stdin)
		promptedAt, err := offsetIf(cmd.Context(), prompts && verb != "create", c, p)
		if err != nil {
			return dsv.Written{}, err
		}
		value, err := flags.Value(cmd.Context(), a, cmd.Flags().Arg(1), p.String())
		if err != nil {
			return dsv.Written{}, err
		}
		defer value.Wipe()
		if detail := flags.Guard().Fault(p.String(), value.Reveal()); detail != "" {
			return dsv.Written{}, dsv.Invalid("", "the value of "+p.String()+" "+detail)
		}
		if flags.field != "" {
			f := fieldWrite{name: flags.field, text: value, promptedAt: promptedAt, mayCreate: verb != "update", mayUpdate: verb != "create"}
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
			o.JSON = markedJSON(cmd.Context(), c, p)
		}
		w, err := version.write(cmd.Context(), a, c, unchangedSince(promptedAt, write), p, value, *o)
		if mayKeepMark && w.Replaced.JSON && !o.JSON { // Only the result has shown the mark.
			a.Note("WARNING: version %d of %s is stored, but Vault's clients see no fields in it: run the command again with --json", w.Version, p)
			return w, exit.Error(exit.Degraded)
		}
		noteFieldsReplaced(a, p, w)
		return w, err
	})
	version.register(cmd)
	fieldFlag(cmd, &flags.field)
	cmd.Flags().BoolVar(&flags.isJSON, "json", false, "the value is a JSON object, and Vault's clients see its fields")
	flags.AllowEmptyFlag(cmd)
	flags.ExactFlag(cmd)
	flags.AllowFlag(cmd)
	return cmd
}

// offsetIf returns the current offset for a write that follows a prompt, or zero if there is no prompt.
func offsetIf(ctx context.Context, asks bool, c *client.Client, p dsv.Path) (dsv.Position, error) {
	if !asks {
		return dsv.Position{}, nil
	}
	return preflight.CurrentOffset(ctx, c, p)
}

// noteFieldsReplaced says so if a write of a whole value has taken the place of a JSON object.
func noteFieldsReplaced(a *cmdutil.App, p dsv.Path, w dsv.Written) {
	if w.Replaced.JSON {
		a.Note("note: this replaces all fields of %s (version %d still has them); --field NAME sets one and keeps the others", p, w.Version-1)
	}
}

// markedJSON reports whether Vault's clients see fields in the last version of a secret. It reads no value.
func markedJSON(ctx context.Context, c *client.Client, p dsv.Path) bool {
	if live, err := c.Head(ctx, p, nil); err == nil {
		return live.JSON
	}
	// If the version is not live, or the token lacks the verb read, only the history shows the mark.
	history, _ := c.History(ctx, p, nil)
	return len(history.Versions) > 0 && history.Versions[len(history.Versions)-1].JSON
}

// printWritten shows what a write did, unless it failed.
func printWritten(a *cmdutil.App, p dsv.Path, w dsv.Written, err error) error {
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
			text += ", expires " + output.FormatTime(w.Expires)
		}
		if !w.Due.IsZero() {
			text += ", due " + output.FormatTime(w.Due)
		}
		output.Row(out, text)
	})
}
