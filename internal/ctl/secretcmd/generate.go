package secretcmd

import (
	"context"
	"crypto/rand"
	"math/big"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

type generateOptions struct {
	length   int
	alphabet string
	update   bool

	field         string
	replaceFields bool
}

func secretGenerate(a *cmdutil.App) *cobra.Command {
	var flags generateOptions
	var ifVersion func() *uint64
	var version versionOptions
	cmd := secretio.ChangesSecret(a, &cobra.Command{
		Use: "generate [NS:]KEY", Short: "Create a secret with a random value, which is not shown", Args: cmdutil.Args(1, 1),
		Long: `Create a secret with a random value, which is not shown.

--update reads the old value first, and refuses to replace a JSON object: name
one field with --field.

` + versionHelp,
		Example: "  dsvctl secret generate team-a/app:SESSION_KEY\n  dsvctl secret generate team-a/app:db --field password --update",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		letters := map[string]string{"hex": "0123456789abcdef", "digits": "0123456789", "alnum": "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"}[flags.alphabet]
		if letters == "" || flags.length < 4 || flags.length > 4096 {
			return cmdutil.Usage("--alphabet must be alnum, hex or digits, and --length from 4 to 4096")
		}
		o := &client.WriteOptions{IfVersion: ifVersion()}
		if err := version.addTo(o); err != nil {
			return err
		}
		rules := overrideRules{setsPart: flags.field != ""}
		if !flags.update {
			rules.onlyNew = "--update overrides it with a new value"
		}
		hidden, err := rules.check(cmd.Context(), a, c, p)
		if err != nil {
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
		switch {
		case !hidden.IsZero() && !flags.replaceFields && markedJSON(cmd.Context(), c, dsv.Path{NS: hidden, Key: p.Key}):
			return dsv.E(dsv.KindConflict, dsv.CodeExists,
				p.Key.String()+" is a JSON object in "+hidden.String()+", whose fields would be hidden: --replace-fields overrides them all")
		case !flags.update || !hidden.IsZero():
		case flags.replaceFields:
			write = (*client.Client).Update
		default:
			write = updateUnlessFields
		}
		w, err := store(cmd.Context(), write, dsv.SecretOf(value), *o)
		if !flags.replaceFields {
			noteFieldsReplaced(a, p, w)
		}
		if dsv.CodeOf(err) == dsv.CodeExists && !flags.update {
			return dsv.E(dsv.KindConflict, dsv.CodeExists, p.String()+" exists: --update gives it a new value")
		}
		return printWritten(a, p, w, err)
	})
	cmd.Flags().IntVar(&flags.length, "length", 32, "characters")
	cmd.Flags().StringVar(&flags.alphabet, "alphabet", "alnum", "alnum (letters and digits), hex or digits")
	lookup.CompleteWords(cmd, "alphabet", "alnum", "hex", "digits")
	secretio.UpdateFlag(cmd, &flags.update)
	ifVersion = ifVersionFlag(cmd)
	version.register(cmd)
	fieldFlag(cmd, &flags.field)
	cmd.Flags().BoolVar(&flags.replaceFields, "replace-fields", false, "with --update, replace a JSON object by the random value")
	cmd.MarkFlagsMutuallyExclusive("field", "replace-fields")
	return cmd
}
