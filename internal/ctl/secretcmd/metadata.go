package secretcmd

import (
	"cmp"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

func secretMetadata(a *cmdutil.App) *cobra.Command {
	var o secretio.ReadOptions
	cmd := secretio.OnSecret(a, &cobra.Command{
		Use: "metadata [NS:]KEY", Short: "Show the labels, limits and due date of a secret", Args: cmdutil.Args(1, 1),
		Example: "  dsvctl secret metadata team-a/app:DB_PASSWORD",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		m, err := c.Metadata(cmd.Context(), p, &dsv.ReadOptions{Consistency: o.Consistency})
		if err != nil {
			return err
		}
		if m.Importing {
			a.Note("the import of this secret is not complete: run it again")
		}
		return a.Print(m, func(w io.Writer) {
			output.Row(w, "last version", strconv.FormatUint(m.LastVersion, 10))
			output.Row(w, "created", output.FormatTime(m.Created))
			output.Row(w, "updated", output.FormatTime(m.Updated))
			if !m.Due.IsZero() {
				output.Row(w, "due", output.FormatTime(m.Due))
			}
			for name, value := range m.Labels.All() {
				output.Row(w, "label", name+"="+value)
			}
			output.Row(w)
			limitRows(w, m.Limits, m.Effective)
		})
	})
	o.ConsistencyFlag(cmd)
	return cmd
}

func secretLabel(a *cmdutil.App) *cobra.Command {
	change := dsv.MetadataChange{IfExists: true}
	cmd := secretio.ChangesSecret(a, &cobra.Command{
		Use: "label [NS:]KEY NAME=VALUE… NAME-…", Short: "Set or remove labels of a secret", Args: cmdutil.Args(1, 1+dsv.MaxLabels),
		Long: `Set labels with NAME=VALUE, and remove them with NAME-. This creates no version.
Labels are not secret: whoever may list, read or write the secret sees them.`,
		Example: "  dsvctl secret label team-a/app:DB_PASSWORD owner=billing ticket-",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) (err error) {
		words := cmd.Flags().Args()[1:]
		if len(words) == 0 && !change.ReplaceLabels {
			return cmdutil.Usage("give NAME=VALUE or NAME-; dsvctl secret metadata shows the labels")
		}
		change.Labels, err = parseLabels(a.Stderr, words)
		if err != nil {
			return err
		}
		w, err := c.SetMetadata(cmd.Context(), p, change, nil)
		if err != nil {
			return err
		}
		return a.Print(w, func(out io.Writer) { output.Row(out, p.String()+" "+cmp.Or(w.Labels.String(), "has no labels")) })
	})
	cmd.Flags().BoolVar(&change.ReplaceLabels, "replace", false, "remove all other labels")
	return cmd
}

// parseLabels reads words of the form NAME=VALUE. NAME- gives the empty value.
func parseLabels(notes io.Writer, words []string) (dsv.Labels, error) {
	byName := map[string]string{}
	for _, word := range words {
		name, value, hasValue := strings.Cut(word, "=")
		ok := value != ""
		if !hasValue {
			name, ok = strings.CutSuffix(word, "-")
		}
		if !ok {
			return dsv.Labels{}, cmdutil.Usage("write a label as NAME=VALUE with a value that is not empty, or as NAME-")
		}
		if _, twice := byName[name]; twice {
			return dsv.Labels{}, cmdutil.Usage("the label " + name + " is given twice")
		}
		if _, rest, _ := strings.Cut(value, ","); strings.Contains(rest, "=") {
			output.Note(notes, "note: %q is one label, with a comma in its value. To set several, give each in an argument of its own", word)
		}
		byName[name] = value
	}
	return dsv.LabelsOf(byName)
}

const limitsHelp = `Limits apply from the next write on. If both a secret and its namespaces have
limits, the highest --max-versions and the shortest --ttl win. Changing
--max-versions needs the destroy right. If the next writes would then destroy
versions that exist, the command asks first, and a script must give --yes.`

func secretLimits(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "limits [NS:]KEY", Short: "Show or set how many versions a secret keeps, and for how long", Args: cmdutil.Args(1, 1),
		Long:    "Show the limits of a secret, or set those that are given.\n\n" + limitsHelp,
		Example: "  dsvctl secret limits team-a/app:DB_PASSWORD --max-versions 10 --ttl 90d",
	}
	given := limitFlags(cmd)
	var q cmdutil.Question
	q.Register(a, cmd)
	return secretio.OnSecret(a, cmd, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		change, err := given()
		if err != nil {
			return err
		}
		changes := change != dsv.LimitsChange{}
		if changes {
			if err := a.AnnounceChange(cmd.Context(), c, p.NS); err != nil {
				return err
			}
		}
		if err := confirmLimits(cmd.Context(), q, c, p, change); err != nil {
			return err
		}
		if changes {
			if _, err := c.SetMetadata(cmd.Context(), p, dsv.MetadataChange{LimitsChange: change, IfExists: true}, nil); err != nil {
				return err
			}
		}
		m, err := c.Metadata(cmd.Context(), p, nil)
		if err != nil && changes { // The token may lack the verb history.
			a.Note("the limits of %s are set", p)
			return a.PrintOr(map[string]any{"namespace": p.NS, "key": p.Key}, "")
		}
		if err != nil {
			return err
		}
		noteTrimming(a.Note, change, m.Effective)
		return a.Print(m, func(w io.Writer) { limitRows(w, m.Limits, m.Effective) })
	})
}

// limitFlags adds the flags that set limits. The function that it returns gives those that were set.
func limitFlags(cmd *cobra.Command) func() (dsv.LimitsChange, error) {
	var ttl time.Duration
	flags := cmd.Flags()
	maxVersions := flags.Uint32("max-versions", 0, "keep this many versions, and destroy older ones at each write; 0 removes the limit")
	flags.DurationVar(&ttl, "ttl", 0, "new versions expire after this time at the latest, such as 90d; 0 removes the limit")
	casRequired := flags.Bool("cas-required", false, "an update or put must give --if-version; --cas-required=false turns this off")
	return func() (c dsv.LimitsChange, _ error) {
		if ttl < 0 || ttl%time.Second != 0 {
			return c, cmdutil.Usage("--ttl must be whole seconds, and not negative")
		}
		if flags.Changed("max-versions") {
			c.MaxVersions = new(int64(*maxVersions))
		}
		if flags.Changed("ttl") {
			c.TTLSeconds = new(int64(ttl / time.Second))
		}
		if flags.Changed("cas-required") {
			c.CASRequired = casRequired
		}
		return c, nil
	}
}

func limitRows(w io.Writer, own, effective dsv.Limits) {
	versions := func(n int64) string {
		if n == 0 {
			return "-"
		}
		return output.FormatCount(n)
	}
	output.Row(w, "LIMIT", "SET HERE", "IN EFFECT")
	output.Row(w, "max-versions", versions(own.MaxVersions), versions(effective.MaxVersions))
	output.Row(w, "ttl", ttlText(own.TTLSeconds), ttlText(effective.TTLSeconds))
	output.Row(w, "cas-required", output.YesNo(own.CASRequired), output.YesNo(effective.CASRequired))
	output.Row(w, "no-destroy", output.YesNo(own.NoDestroy), output.YesNo(effective.NoDestroy))
}

func ttlText(seconds int64) string {
	if seconds == 0 {
		return "-"
	}
	return parse.FormatDuration(time.Duration(seconds) * time.Second)
}
