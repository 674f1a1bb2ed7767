package auditcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/outfile"
)

// exportPollInterval is how often an export that has caught up asks for new audit records.
const exportPollInterval = time.Second

func auditExport(a *cmdutil.App) *cobra.Command {
	var flags auditFlags
	var follow bool
	var cfg sinkConfig
	cmd := a.Remote(&cobra.Command{
		Use: "export", Short: "Write the records of all nodes as JSON lines or OCSF", Args: cmdutil.Args(0, 0),
		Long: `Write one line for each record of each node. A read is recorded by the node that
took the request, and by each node that supplied a shard.

With --cursor, the next run continues where this one ended. A file given with
--out then has no gap and no duplicate, even after a crash, and may be rotated
by renaming it. On standard output a crash can repeat lines, which have the same
id.

Without --follow, the exit code is 6 if a node did not answer or has lost records.`,
		Example: `  dsvctl audit export --since 7d > week.jsonl
  dsvctl audit export --follow --format ocsf --cursor cursor.json --out audit.jsonl`,
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		if cfg.File == "-" {
			cfg.File = ""
		}
		f, err := auditFilter(a, flags, "")
		switch {
		case err != nil:
			return err
		case cfg.Format != formatJSON && cfg.Format != formatOCSF:
			return cmdutil.Usage("--format must be json or ocsf")
		case cfg.File != "" && cfg.CursorFile != "" && outfile.Same(cfg.File, cfg.CursorFile):
			return cmdutil.Usage("--out and --cursor name the same file")
		case !f.Until.IsZero() && (follow || cfg.CursorFile != ""):
			return cmdutil.Usage("--until would skip later records permanently, so it cannot be combined with --follow or --cursor")
		}
		cfg.Stream = a.Stdout
		sink, err := openSink(cfg)
		if err != nil {
			return err
		}
		defer sink.Close()
		if sink.NextCursor() != "" { // A time like 7d moves on, and would leave a gap after a long pause.
			f.Since = time.Time{}
		} else if err := checkCaller(cmd.Context(), a, c, f.Caller); err != nil {
			return err
		}
		e := &exporter{app: a, client: c, filter: f, sink: sink}
		if follow {
			return e.follow(cmd.Context())
		}
		if err := e.catchUp(cmd.Context()); err != nil || !e.lost && e.problem == "" {
			return err
		}
		return exit.Error(exit.Degraded)
	})
	flags.register(cmd)
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep running, and write new records as they come")
	cmd.Flags().StringVar((*string)(&cfg.Format), "format", string(formatJSON), "json or ocsf")
	cmd.Flags().StringVar(&cfg.File, "out", "", "append to this file instead of standard output")
	cmd.Flags().StringVar(&cfg.CursorFile, "cursor", "", "keep the progress in this file; --since applies only to the first run")
	lookup.CompleteWords(cmd, "format", string(formatJSON), string(formatOCSF))
	return cmd
}

type exporter struct {
	app    *cmdutil.App
	client *client.Client
	filter dsv.AuditFilter
	sink   *exportSink

	lost    bool   // A node has lost audit records.
	problem string // why audit records are delayed now, or ""
}

// catchUp writes all audit records that the nodes have.
func (e *exporter) catchUp(ctx context.Context) error {
	for {
		page, err := e.client.AuditRecords(ctx, e.filter, e.sink.NextCursor(), dsv.MaxList)
		if err != nil {
			return err
		}
		e.app.Waiting.Stop()
		for _, gap := range page.Gaps {
			e.lost = true
			e.app.Note("WARNING: the export may lack records of %s. %s", gap.Node, problemText(gap))
		}
		if len(page.Silent) > 0 {
			e.setProblem("no answer from " + nodesText(page.Silent))
		} else {
			e.setProblem("")
		}
		if err := e.sink.Write(page); err != nil || !page.More {
			return err
		}
	}
}

// follow keeps exporting, also through an outage of the cluster. It ends without an error when ctx does.
func (e *exporter) follow(ctx context.Context) error {
	for {
		err := e.catchUp(ctx)
		switch kind := dsv.KindOf(err); {
		case err == nil, ctx.Err() != nil:
		case kind == dsv.KindUnavailable, kind == dsv.KindTooMany:
			e.setProblem("the cluster does not answer (" + string(dsv.CodeOf(err)) + ")")
		default:
			return err
		}
		if !sleep.For(ctx, exportPollInterval) {
			return nil
		}
	}
}

// setProblem prints a note whenever the problem changes.
func (e *exporter) setProblem(problem string) {
	switch {
	case problem == e.problem:
	case problem == "":
		e.app.Note("all nodes answer again")
	default:
		e.app.Note("WARNING: %s; those records are not exported yet", problem)
	}
	e.problem = problem
}
