package main

import (
	"cmp"
	"errors"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/cli/output"
)

func secretMetadata(a *app) *cobra.Command {
	var o readOptions
	cmd := OnSecret(a, &cobra.Command{
		Use: "metadata [NS:]KEY", Short: "Show the labels, limits and due date of a secret", Args: args(1, 1),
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
			output.Row(w, "created", output.When(m.Created))
			output.Row(w, "updated", output.When(m.Updated))
			if !m.Due.IsZero() {
				output.Row(w, "due", output.When(m.Due))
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

func secretLabel(a *app) *cobra.Command {
	change := dsv.MetadataChange{IfExists: true}
	cmd := OnSecret(a, &cobra.Command{
		Use: "label [NS:]KEY NAME=VALUE… NAME-…", Short: "Set or remove labels of a secret", Args: args(1, 1+dsv.MaxLabels),
		Long: `Set labels with NAME=VALUE, and remove them with NAME-. This creates no version.
Labels are not secret: whoever may list, read or write the secret sees them.`,
		Example: "  dsvctl secret label team-a/app:DB_PASSWORD owner=billing ticket-",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) (err error) {
		words := cmd.Flags().Args()[1:]
		if len(words) == 0 && !change.ReplaceLabels {
			return usage("give NAME=VALUE or NAME-; dsvctl secret metadata shows the labels")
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
			return dsv.Labels{}, usage("write a label as NAME=VALUE with a value that is not empty, or as NAME-")
		}
		if _, twice := byName[name]; twice {
			return dsv.Labels{}, usage("the label " + name + " is given twice")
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
--max-versions needs the destroy right.`

func secretLimits(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use: "limits [NS:]KEY", Short: "Show or set how many versions a secret keeps, and for how long", Args: args(1, 1),
		Long:    "Show the limits of a secret, or set those that are given.\n\n" + limitsHelp,
		Example: "  dsvctl secret limits team-a/app:DB_PASSWORD --max-versions 10 --ttl 90d",
	}
	given := limitFlags(cmd)
	var q question
	q.Register(a, cmd)
	return OnSecret(a, cmd, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		change, err := given()
		if err != nil {
			return err
		}
		if err := confirmTrimming(q, change, p.String(), p.String()); err != nil {
			return err
		}
		changes := change != dsv.LimitsChange{}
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
		tellOfTrimming(a.Note, change, m.Effective)
		return a.Print(m, func(w io.Writer) { limitRows(w, m.Limits, m.Effective) })
	})
}

func nsLimits(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use: "limits NS", Short: "Show or set the limits of all secrets in and below a namespace", Args: args(1, 1),
		Long:              "Show the limits of a namespace, or set those that are given.\n\n" + limitsHelp + "\n\n" + lockHelp,
		Example:           "  dsvctl ns limits team-a --max-versions 10\n  dsvctl ns limits team-a/prod --no-destroy",
		ValidArgsFunction: completeNamespaces(a),
	}
	given := limitFlags(cmd)
	var q question
	q.Register(a, cmd)
	noDestroy := cmd.Flags().Bool("no-destroy", false, "lock it against destroys, purges and trimming; --no-destroy=false lifts the lock")
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ns, err := dsv.ParseNamespace(strings.Trim(bareNamespace(list[0]), "/"))
		if err != nil {
			return err
		}
		change, err := given()
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("no-destroy") {
			change.NoDestroy = noDestroy
		}
		if err := confirmTrimming(q, change, ns.String(), "each secret in and below "+ns.String()); err != nil {
			return err
		}
		var l dsv.NamespaceLimits
		if change == (dsv.LimitsChange{}) {
			l, err = c.Limits(cmd.Context(), ns, nil)
		} else {
			l, err = c.SetLimits(cmd.Context(), ns, change, nil)
		}
		if err != nil {
			return err
		}
		tellOfTrimming(a.Note, change, l.Effective)
		if *noDestroy {
			tellOfLocking(cmd.Context(), a.Note, c, ns)
		} else if change.NoDestroy != nil {
			tellOfLifting(cmd.Context(), a.Note, c, ns, l.LockedBy)
		}
		return a.Print(l, func(w io.Writer) { limitRows(w, l.Limits, l.Effective) })
	})
}

// limitFlags adds the flags that set limits. The function that it returns tells which were given.
func limitFlags(cmd *cobra.Command) func() (dsv.LimitsChange, error) {
	var ttl time.Duration
	flags := cmd.Flags()
	maxVersions := flags.Uint32("max-versions", 0, "keep this many versions, and destroy older ones at each write; 0 removes the limit")
	flags.DurationVar(&ttl, "ttl", 0, "new versions expire after this time at the latest, such as 90d; 0 removes the limit")
	casRequired := flags.Bool("cas-required", false, "an update or put must give --if-version; --cas-required=false ends that")
	return func() (c dsv.LimitsChange, _ error) {
		if ttl < 0 || ttl%time.Second != 0 {
			return c, usage("--ttl must be whole seconds, and not negative")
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
		return output.Count(n)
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
		return errors.New("write a time that lies ahead, like " + expiryForms)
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

// versionOptions are the flags of a command that makes a version.
type versionOptions struct {
	expires expiry
	due     dueDate
	labels  []string
	notes   func() io.Writer
}

const versionHelp = `A new version does not inherit the expiry or due date of the previous one. If a
--ttl limit is set, its time starts again. If the value contains a certificate,
that sets the due date.`

func (v *versionOptions) register(cmd *cobra.Command) {
	v.notes = cmd.ErrOrStderr
	cmd.Flags().Var(&v.expires, "expires", "when the version expires: "+expiryForms)
	cmd.Flags().Var(&v.due, "due", "when the value should be replaced; it stays readable: "+dueForms)
	cmd.Flags().StringArrayVar(&v.labels, "label", nil, "also set a label of the secret, as NAME=VALUE; may be repeated")
}

// addTo puts the expiry and the labels into options. The due date may depend on the value: see dueDate.write.
func (v *versionOptions) addTo(o *client.WriteOptions) error {
	o.TTL = v.expires.after
	o.Expires = v.expires.at
	labels, err := parseLabels(v.notes(), v.labels)
	if !labels.IsZero() {
		o.Metadata = &dsv.MetadataChange{Labels: labels}
	}
	return err
}
