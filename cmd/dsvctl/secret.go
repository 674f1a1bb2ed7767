package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"math/big"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/lists"
)

func secretCommand(a *app) *cobra.Command {
	return group("secret", "Create, read, change and remove secrets",
		secretWrite(a, "create", "Create a secret that does not exist", (*client.Client).Create),
		secretWrite(a, "update", "Make a new version of a secret that exists", (*client.Client).Update),
		secretWrite(a, "put", "Create or update a secret", (*client.Client).Put),
		secretGet(a),
		secretChange(a, "delete", "Delete a secret; its history stays and undelete brings it back", (*client.Client).Delete),
		secretChange(a, "undelete", "Bring the last version of a deleted secret back", (*client.Client).Undelete),
		secretDestroy(a), secretList(a), secretHistory(a), secretRollback(a), secretGenerate(a), secretCopy(a), secretImport(a), secretExport(a))
}

// onSecret makes run the body of cmd, whose first argument is [NS:]KEY.
func (a *app) onSecret(cmd *cobra.Command, run func(*cobra.Command, *client.Client, dsv.Path) error) *cobra.Command {
	cmd.ValidArgsFunction = a.completeKeys
	return a.remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		p, err := a.path(list[0])
		if err != nil {
			return err
		}
		return run(cmd, c, p)
	})
}

// writing is onSecret for a command that makes one write. It adds the flags that all of these share, and prints the result.
func (a *app) writing(cmd *cobra.Command, write func(*cobra.Command, *client.Client, dsv.Path, *client.WriteOptions) (dsv.Written, error)) *cobra.Command {
	var o client.WriteOptions
	ifVersion := cmd.Flags().Uint64("if-version", 0, "only if the live version is this; 0 = only if there is none")
	cmd.Flags().StringVar(&o.IdempotencyKey, "idempotency-key", "", "a repeat of this command with the same key gets the first result, for 24 hours; use a new key for each command (default: random)")
	return a.onSecret(cmd, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		if cmd.Flags().Changed("if-version") {
			o.IfVersion = ifVersion
		}
		w, err := write(cmd, c, p, &o)
		return a.printWritten(p, w, err)
	})
}

// writeFunc is Client.Create, Update or Put.
type writeFunc func(c *client.Client, ctx context.Context, p dsv.Path, value dsv.Secret, o *client.WriteOptions) (dsv.Written, error)

// secretWrite is a command that stores a value.
func secretWrite(a *app, verb, short string, write writeFunc) *cobra.Command {
	cmd := a.writing(&cobra.Command{
		Use: verb + " [NS:]KEY [-|@FILE]", Short: short, Args: args(1, 2),
		Long: short + ".\n\nThe value comes from standard input (-), from a file (@FILE), or from a prompt on\na terminal. A single line loses its line end, as in $(…); a value of several lines\nkeeps every byte, and so does any value with --exact. An empty input is an\nerror without --allow-empty.",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		value, err := a.value(cmd.Context(), cmd.Flags().Arg(1), p.String())
		if err != nil {
			return dsv.Written{}, err
		}
		defer value.Wipe()
		return write(c, cmd.Context(), p, value, o)
	})
	a.allowEmptyFlag(cmd)
	a.exactFlag(cmd)
	a.trimFlag(cmd)
	return cmd
}

// printWritten shows what a write did, unless it failed.
func (a *app) printWritten(p dsv.Path, w dsv.Written, err error) error {
	if err != nil {
		return err
	}
	w.Namespace, w.Key = p.NS.String(), p.Key.String()
	return a.print(w, func(out io.Writer) {
		text := p.String()
		if w.Version > 0 {
			text += " version " + strconv.FormatUint(w.Version, 10)
		}
		if w.Unchanged {
			text += " unchanged"
		}
		row(out, text)
	})
}

// changeFunc is Client.Delete or Undelete.
type changeFunc func(c *client.Client, ctx context.Context, p dsv.Path, o *client.WriteOptions) (dsv.Written, error)

// secretChange is a command that changes a secret without a value.
func secretChange(a *app, verb, short string, change changeFunc) *cobra.Command {
	return a.writing(&cobra.Command{
		Use: verb + " [NS:]KEY", Short: short, Args: args(1, 1),
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		return change(c, cmd.Context(), p, o)
	})
}

func secretDestroy(a *app) *cobra.Command {
	var versions []uint
	var all, yes bool
	cmd := a.writing(&cobra.Command{
		Use: "destroy [NS:]KEY (--versions N,… | --all)", Short: "Destroy versions of a secret permanently", Args: args(1, 1),
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path, o *client.WriteOptions) (dsv.Written, error) {
		if all == (len(versions) > 0) {
			return dsv.Written{}, usage("name the versions with --versions, or give --all")
		}
		slices.Sort(versions)
		numbers := lists.Map(slices.Compact(versions), func(v uint) uint64 { return uint64(v) })
		if !yes {
			if !terminal(a.stdin) {
				return dsv.Written{}, usage("destroy cannot be undone: give --yes")
			}
			if answer, err := a.line(cmd.Context(), "destroy cannot be undone. Type "+p.String()+" to go on: "); err != nil || answer != p.String() {
				return dsv.Written{}, cmp.Or(err, usage("not confirmed"))
			}
		}
		if all {
			return c.DestroyAll(cmd.Context(), p, o)
		}
		return c.Destroy(cmd.Context(), p, numbers, o)
	})
	cmd.Flags().UintSliceVar(&versions, "versions", nil, "versions to destroy")
	cmd.Flags().BoolVar(&all, "all", false, "all versions")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

func secretRollback(a *app) *cobra.Command {
	var version uint64
	cmd := a.onSecret(&cobra.Command{
		Use: "rollback [NS:]KEY (--version N | --at TIME)", Short: "Make an earlier value the newest version", Args: args(1, 1),
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		if (version == 0) == a.at.IsZero() { // "the one before" would go back and forth when it is repeated
			return usage("say which value, with one of --version and --at: dsvctl secret history " + p.String() + " lists them")
		}
		old, err := a.get(cmd.Context(), c, p, version)
		if err != nil {
			return err
		}
		defer old.Value.Wipe()
		a.note("taking the value of version %d, of %s", old.Version, when(old.ValidFrom))
		w, err := c.Update(cmd.Context(), p, old.Value, nil)
		if dsv.KindOf(err) == dsv.KindNotFound { // it is deleted
			w, err = c.Create(cmd.Context(), p, old.Value, nil)
		}
		return a.printWritten(p, w, err)
	})
	cmd.Flags().Uint64Var(&version, "version", 0, "the value of this version")
	a.atFlag(cmd, "the value of that time")
	return cmd
}

func secretGenerate(a *app) *cobra.Command {
	var length int
	var alphabet string
	cmd := a.onSecret(&cobra.Command{
		Use: "generate [NS:]KEY", Short: "Create a secret with a random value, which is not shown", Args: args(1, 1),
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		letters := map[string]string{"hex": "0123456789abcdef", "digits": "0123456789", "alnum": "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"}[alphabet]
		if letters == "" || length < 4 || length > 4096 {
			return usage("--alphabet must be alnum, hex or digits, and --length from 4 to 4096")
		}
		value, write := make([]byte, length), c.Create
		defer clear(value)
		for i := range value {
			n, _ := rand.Int(rand.Reader, big.NewInt(int64(len(letters)))) // that reader does not fail
			value[i] = letters[n.Int64()]
		}
		if a.update {
			write = c.Update
		}
		w, err := write(cmd.Context(), p, dsv.SecretOf(value), nil)
		if dsv.CodeOf(err) == dsv.CodeExists {
			return dsv.E(dsv.KindConflict, dsv.CodeExists, p.String()+" exists: --update gives it a new value")
		}
		return a.printWritten(p, w, err)
	})
	cmd.Flags().IntVar(&length, "length", 32, "characters")
	cmd.Flags().StringVar(&alphabet, "alphabet", "alnum", "alnum (letters and digits), hex or digits")
	completes(cmd, "alphabet", "alnum", "hex", "digits")
	a.updateFlag(cmd)
	return cmd
}
