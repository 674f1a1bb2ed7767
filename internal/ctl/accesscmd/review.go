package accesscmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// periodFlags select a period, or an instant.
type periodFlags struct {
	at, since cmdutil.Instant
	until     cmdutil.TimeBound
}

func (f *periodFlags) register(cmd *cobra.Command) {
	cmd.Flags().Var(&f.since, "since", "from this time on: "+cmdutil.InstantForms)
	cmd.Flags().Var(&f.until, "until", "before this time")
	cmd.Flags().Var(&f.at, "at", "at this time")
	cmd.MarkFlagsMutuallyExclusive("at", "since")
	cmd.MarkFlagsMutuallyExclusive("at", "until")
}

func (f *periodFlags) isGiven() bool { return *f != periodFlags{} }

func accessReview(a *cmdutil.App) *cobra.Command {
	var period periodFlags
	var verbNames []string
	var format string
	cmd := a.Remote(&cobra.Command{
		Use: "review [[NS:]KEY | NS:]", Short: "Write an access review for an auditor", Args: cmdutil.Args(0, 1),
		Long: `List who had which right in the last year, who used it and when last, and which
rights nobody used. It covers all namespaces, unless you name a secret, a
namespace, or a pattern such as '*/prod:'.

The nodes must agree on the history of access, and the audit log must pass
dsvctl audit verify. The exit code is 6 unless the review is complete and
verified, and a warning says why.

It needs a token with the observe right, and the audit right on all namespaces.`,
		Example: `  dsvctl access review '*/prod:' --since 90d
  dsvctl access review --verb read --format csv >review.csv`,
		ValidArgsFunction: lookup.CompleteKeys(a),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if format != "" && (format != "csv" || cmd.Flags().Changed("output")) {
			return cmdutil.Usage("--format must be csv, and cannot be combined with -o. For JSON, give -o json alone")
		}
		verbs, err := secretVerbs(verbNames)
		if err != nil {
			return err
		}
		q, err := reviewQuery(a, append(list, cmp.Or(a.FlagNamespace(), "/")+":")[0], period, verbs)
		if err != nil {
			return err
		}
		r, err := Review(cmd.Context(), a, c, q)
		if err != nil {
			return err
		}
		if format == "" {
			err = a.Print(r, func(w io.Writer) { reviewTables(w, r) })
		} else {
			err = a.Write(review.CSV(r))
		}
		return cmp.Or(err, reportGaps(a, r))
	})
	period.register(cmd)
	cmd.Flags().StringSliceVar(&verbNames, "verb", nil, "review only these rights or presets, and admins")
	cmd.Flags().StringVar(&format, "format", "", "csv, for a spreadsheet")
	lookup.CompleteVerbs(cmd, verbsOnSecrets)
	lookup.CompleteWords(cmd, "format", "csv")
	return cmd
}

// showPastRights is dsvctl access who for a period.
func showPastRights(ctx context.Context, a *cmdutil.App, c *client.Client, name string, period periodFlags, verbs auth.Verb) error {
	q, err := reviewQuery(a, name, period, verbs)
	if err != nil {
		return err
	}
	q.WithoutUse = true
	r, err := Review(ctx, a, c, q)
	if err != nil {
		return err
	}
	err = a.Print(r, func(w io.Writer) { rightsTable(w, r.Rights) })
	return cmp.Or(err, reportGaps(a, r))
}

func reviewQuery(a *cmdutil.App, name string, period periodFlags, verbs auth.Verb) (dsv.ReviewQuery, error) {
	target, err := targetOf(a, name)
	q := dsv.ReviewQuery{Target: target.String(), Since: period.since.Time, Until: period.until.Time, Verbs: verbs.Names()}
	if !period.at.IsZero() {
		q.Since, q.Until = period.at.Time, period.at.Add(time.Microsecond)
	}
	return q, err
}

// Review gets a confirmed review that also covers the layers of the project's environments.
func Review(ctx context.Context, a *cmdutil.App, c *client.Client, q dsv.ReviewQuery) (dsv.AccessReview, error) {
	target, err := auth.ParseTarget(q.Target)
	if err != nil {
		return dsv.AccessReview{}, err
	}
	for _, e := range lookup.ProjectEnvironments(a) {
		for _, layer := range e.Inherits {
			if _, counts := target.InLayer(e.Namespace, layer); counts && !slices.Contains(q.Layers, layer) {
				q.Layers = append(q.Layers, layer)
			}
		}
	}
	return confirmedReview(ctx, a, c, q)
}

// reportGaps warns of all that a review cannot know or prove, and then returns the exit code.
func reportGaps(a *cmdutil.App, r dsv.AccessReview) error {
	for _, g := range r.Gaps {
		a.Note("WARNING: the answer has a gap: %s", output.Sanitize(g.Detail))
	}
	if len(r.Gaps) > 0 {
		return exit.Error(exit.Degraded)
	}
	return nil
}
