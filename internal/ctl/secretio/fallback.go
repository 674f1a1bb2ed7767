package secretio

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/fallback"
	"github.com/dsvault/dsv/internal/ctl/outfile"
)

const fallbackHelp = `

With --fallback, the values are also saved in an encrypted file, which is used
when the cluster has been unavailable for 3 seconds, or for --timeout. The file
is deleted when the cluster refuses the caller, or says that a secret is gone.
Anyone who has both the file and its key can read the values.`

// FallbackFlags are the flags of the commands that can work while the cluster is unavailable.
type FallbackFlags struct {
	Path, keyPath string
	maxStale      time.Duration
}

// Register adds the flags to a command. Its RunE must be set already.
func (o *FallbackFlags) Register(a *cmdutil.App, cmd *cobra.Command) {
	cmd.Long += fallbackHelp
	f := cmd.Flags()
	f.StringVar(&o.Path, "fallback", "", "keep the values in this encrypted file, and take them from it during an outage")
	f.StringVar(&o.keyPath, "fallback-key", "", "file with the key of --fallback; it is created if it is missing")
	f.DurationVar(&o.maxStale, "max-stale", 24*time.Hour, "do not use a fallback that is older than this")
	body := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		switch {
		case (o.Path == "") != (o.keyPath == ""):
			return cmdutil.Usage("--fallback FILE and --fallback-key FILE must be given together")
		case o.maxStale <= 0, o.Path == "" && f.Changed("max-stale"):
			return cmdutil.Usage("--max-stale takes a time like 24h, and needs --fallback")
		case o.Path == "-" || o.keyPath == "-":
			return cmdutil.Usage("--fallback and --fallback-key must be files, not standard input (-)")
		}
		return body(cmd, list)
	}
}

// Open returns the fallback file for a subject, to which it adds the cluster and the namespaces. It returns nil
// without --fallback. others are the command's own files.
func (o *FallbackFlags) Open(a *cmdutil.App, read *ReadOptions, subject fallback.Subject, others ...string) (*fallback.File, error) {
	isOurs := func(name string) bool {
		return name != "" && (outfile.Same(name, o.Path) || outfile.Same(name, o.keyPath))
	}
	switch {
	case o.Path == "":
		return nil, nil
	case !read.At.IsZero() || read.Consistency == dsv.Local:
		return nil, cmdutil.Usage("--fallback keeps current values, so it cannot be combined with --at or --consistency local")
	case outfile.Same(o.Path, o.keyPath), slices.ContainsFunc(others, isOurs), isOurs(a.Settings.CA):
		return nil, cmdutil.Usage("--fallback and --fallback-key each need a file of their own")
	}
	a.WarnIfReadable(o.keyPath)
	subject.Addr = a.Settings.Addr
	subject.CAFile = a.Settings.CA
	subject.CAPEM = a.Settings.CAPEM
	subject.Fingerprint = contexts.For(a.Getenv).GivenFingerprint(a.Settings.PinnedBy, a.Settings.Fingerprint)
	subject.Namespaces = append(lists.Map(read.Fallbacks, dsv.Namespace.String), a.Settings.Namespace)
	return fallback.Open(fallback.Options{
		Path: o.Path, KeyPath: o.keyPath, MaxStale: o.maxStale, Timeout: a.Flags.Timeout, Subject: subject, Note: a.Note,
		Probe: func(ctx context.Context) error { return probe(ctx, a) },
	})
}

// probe asks each node once, without credentials.
func probe(ctx context.Context, a *cmdutil.App) error {
	unauthenticated := *a
	unauthenticated.Settings.DropCredentials()
	unauthenticated.Settings.NoRetry = true
	c, err := unauthenticated.Client()
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.WhoAmI(ctx)
	return err
}
