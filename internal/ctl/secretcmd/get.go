package secretcmd

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

type getOptions struct {
	secretio.ReadOptions
	version uint64
	field   string
	out     secretio.OutFlags
}

func secretGet(a *cmdutil.App) *cobra.Command {
	var o getOptions
	cmd := a.Remote(&cobra.Command{
		Use: "get [NS:]KEY", Short: "Print the value of a secret", Args: cmdutil.Args(1, 1),
		ValidArgsFunction: lookup.CompleteKeys(a),
		Long: `Print the value of a secret, byte for byte. On a terminal a line end is added
where the value has none. With -o json or yaml the value is base64, beside its
version and times.

In an environment, KEY comes from the last layer that has it, and a note says
which that is. NS:KEY is always that namespace's own secret.

NS:KEY:VERSION is the same as NS:KEY --version VERSION. It needs the namespace,
because a name with one colon is always NS:KEY.

--field takes one field of a value that is a JSON object. A string gives its
text, and any other field its JSON.

--out replaces a file atomically, and gives it mode 0600. A file that cannot be
replaced, such as a mount or one with hard links, is rewritten in place.`,
		Example: "  dsvctl secret get team-a/app:db --field password\n  dsvctl secret get team-a/app:STRIPE_KEY:2\n  dsvctl secret get team-a/app:TLS_KEY --out tls.key",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		name, err := o.cutVersion(cmd, list[0])
		if err != nil {
			return err
		}
		p, err := o.Path(cmd.Context(), a, c, name)
		if err != nil {
			return err
		}
		switch {
		case cmd.Flags().Changed("version") && o.version == 0:
			return cmdutil.Usage("version must be a whole number of 1 or more")
		case o.out.Name == "" && o.out.Mode != "":
			return cmdutil.Usage("--mode applies to a file: give --out too")
		case o.out.Name != "" && a.Flags.Output != "":
			return cmdutil.Usage("--out writes only the value: leave out -o")
		}
		found, err := o.Get(cmd.Context(), a, c, p, o.version)
		if err != nil {
			return err
		}
		defer found.Value.Wipe()
		if !strings.Contains(name, ":") {
			secretio.NotePersonal(a, name)
		}
		if o.field != "" {
			if found.Value, err = fieldOf(p, found.Value, o.field); err != nil {
				return err
			}
			defer found.Value.Wipe()
		}
		if o.out.Name == "" {
			return printFound(a, found)
		}
		o.out.Mode = cmp.Or(o.out.Mode, "600")
		return secretio.WriteOut(cmd.Context(), a, &o.out, found.Value.Reveal())
	})
	cmd.Flags().Uint64Var(&o.version, "version", 0, "this version instead of the latest")
	cmd.Flags().StringVar(&o.field, "field", "", "only this field of a value that is a JSON object")
	cmd.Flags().StringVar(&o.out.Name, "out", "", "write the value to this file and not to standard output")
	cmd.Flags().StringVar(&o.out.Mode, "mode", "", "permissions of the --out file, like 640 (default 600)")
	o.AtFlag(cmd, "the version that was current at this time")
	cmd.MarkFlagsMutuallyExclusive("version", "at")
	o.ConsistencyFlag(cmd)
	o.TakesNamedLayers(a, cmd)
	return cmd
}

// cutVersion takes the version from NS:KEY:VERSION, and returns NS:KEY. It returns any other argument as it is.
// No name has a second colon, since a key spells that as %3A.
func (o *getOptions) cutVersion(cmd *cobra.Command, arg string) (name string, err error) {
	parts := strings.SplitN(arg, ":", 3)
	if len(parts) < 3 {
		return arg, nil
	}
	version, err := strconv.ParseUint(parts[2], 10, 64)
	if err != nil || version == 0 {
		return "", cmdutil.Usage("the version in NAMESPACE:KEY:VERSION must be a whole number of 1 or more. If the colon is part of the key, write it as %3A")
	}
	for _, flag := range []string{"version", "at"} {
		if cmd.Flags().Changed(flag) {
			return "", cmdutil.Usage(fmt.Sprintf("the name already asks for version %d: leave out --%s or :%s", version, flag, parts[2]))
		}
	}
	o.version = version
	return parts[0] + ":" + parts[1], nil
}

func printFound(a *cmdutil.App, found dsv.Found) error {
	value := found.Value.Reveal()
	if err := secretio.KeepPrivate(a, nil); err != nil {
		return err
	}
	if a.Settings.Output != "table" {
		return a.Print(struct {
			dsv.Found
			Value []byte `json:"value"`
		}{found, value}, nil)
	}
	err := a.Write(value)
	if err == nil && terminal.Is(a.Stdout) && !bytes.HasSuffix(value, []byte("\n")) {
		return a.Write([]byte("\n"))
	}
	return err
}

// fieldOf returns one field of the value of p. An error does not list the other fields, whose names are secret too.
func fieldOf(p dsv.Path, value dsv.Secret, name string) (dsv.Secret, error) {
	advice := ""
	fields, err := dotenv.Fields(value, func(other string) bool {
		if other != name && strings.EqualFold(other, name) {
			advice = ": did you mean " + other + "?"
		}
		return other == name
	})
	if err != nil {
		return dsv.Secret{}, cmdutil.Usage(p.String() + " " + err.Error() + ": leave out --field")
	}
	field, found := fields[name]
	if !found {
		return dsv.Secret{}, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, fmt.Sprintf("%s has no field %q%s", p, name, advice))
	}
	return field, nil
}
