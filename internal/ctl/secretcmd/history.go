package secretcmd

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/auditcmd"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

type historyOptions struct {
	secretio.ReadOptions
	page  historyPage
	since cmdutil.Instant
}

func secretHistory(a *cmdutil.App) *cobra.Command {
	var o historyOptions
	cmd := secretio.OnSecret(a, &cobra.Command{
		Use: "history ([NS:]KEY | NS:)", Short: "List the versions of a secret, or the changes of a namespace", Args: cmdutil.Args(1, 1),
		Long: `List the versions of a secret. If the token has the audit right, also show who
has read them: on standard error, or as "reads" with -o json or yaml.

For NS:, list who has changed which keys, newest first. Changes that one author
made at nearly the same time form one entry, and -o json shows all of its keys.
This needs the list and history rights, and reads no value.`,
		Example: "  dsvctl secret history shop/prod:STRIPE_KEY\n  dsvctl secret history shop/prod: --since 7d",
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		h, err := c.History(cmd.Context(), p, &dsv.ReadOptions{Consistency: o.Consistency})
		if err != nil {
			return err
		}
		if h.Versions, err = o.page.cut(a, cmd, h.Versions); err != nil {
			return err
		}
		answer := struct {
			dsv.History
			Reads []dsv.AuditUse `json:"reads,omitempty"`
		}{History: h}
		if o.Consistency != dsv.Local {
			answer.Reads = auditcmd.ReadersFor(cmd.Context(), a, c, p)
		}
		defer auditcmd.NoteReaders(a, answer.Reads)
		return a.Print(answer, func(w io.Writer) {
			by := func(what, author string) string {
				if author == "" {
					return ""
				}
				return what + author + strings.TrimSuffix(" ("+h.Authors[author]+")", " ()") + " "
			}
			output.Row(w, "VERSION", "STATE", "VALID FROM", "VALID TO", "SIZE", "AUTHOR")
			for _, v := range h.Versions {
				size := "<=" + strconv.Itoa(v.PaddedSize)
				if v.PaddedSize == 0 { // It was destroyed before it was imported or moved.
					size = "-"
				}
				for i, iv := range v.Intervals {
					output.Row(w, strconv.FormatUint(v.Version, 10), v.State, iv.From.String(), cmp.Or(iv.To.String(), "-"), size, by("", v.Author))
					for _, event := range []string{by("undeleted by ", iv.UndeletedBy), by("deleted by ", iv.DeletedBy)} {
						if event != "" {
							output.Row(w, "", "", "", "", "", event)
						}
					}
					if i == len(v.Intervals)-1 && v.DestroyedBy != "" {
						output.Row(w, "", "", "", v.DestroyedAt.String(), "", by("destroyed by ", v.DestroyedBy))
					}
				}
				if !v.Expires.IsZero() {
					output.Row(w, "", "", "", v.Expires.String(), "", expiryWord(v.Expires))
				}
				if !v.Due.IsZero() {
					output.Row(w, "", "", "", v.Due.String(), "", "due")
				}
				if !v.DeletedAt.IsZero() {
					output.Row(w, "", "", "", v.DeletedAt.String(), "", "version deleted"+by(" by ", v.DeletedBy))
				}
				if !v.ImportedAt.IsZero() {
					output.Row(w, "", "", "", v.ImportedAt.String(), "", by("imported by ", v.ImportedBy))
				}
			}
			if terminal.Is(a.Stdout) {
				drawTimeline(w, h, time.Now())
			}
		})
	})
	o.page.register(cmd)
	cmd.Flags().Var(&o.since, "since", "for NS:, only changes since this time")
	orNamespace(a, cmd, nil, []string{"since"}, o.ofNamespace)
	o.ConsistencyFlag(cmd)
	return cmd
}

func expiryWord(expires dsv.Time) string {
	if expires.After(time.Now()) {
		return "expires"
	}
	return "expired"
}

// drawTimeline shows each version as a bar over the time since the first one began. No interval is too short to see.
func drawTimeline(w io.Writer, h dsv.History, now time.Time) {
	const width = 60
	var first dsv.Time
	for _, v := range h.Versions {
		bar := []rune(strings.Repeat("·", width))
		for _, iv := range v.Intervals {
			if first.IsZero() {
				first = iv.From
				output.Row(w)
				output.Row(w, "", fmt.Sprintf("%-*s%s", width-len("now"), output.FormatTime(first), "now"))
			}
			cell := func(t time.Time) int {
				return min(max(int(width*t.Sub(first.Time).Seconds()/max(now.Sub(first.Time), 1).Seconds()), 0), width-1)
			}
			for i := cell(iv.From.Time); i <= cell(cmp.Or(iv.To.Time, now.AddDate(1, 0, 0))); i++ {
				bar[i] = '█'
			}
		}
		output.Row(w, strconv.FormatUint(v.Version, 10), string(bar))
	}
}
