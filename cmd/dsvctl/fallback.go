package main

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/fallback"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/contexts"
)

const fallbackHelp = `

With --fallback, the values are also saved in an encrypted file, which is used
when the cluster has been unavailable for 3 seconds, or for --timeout. The file
is deleted when the cluster refuses the caller, or says that a secret is gone.
Anyone who has both the file and its key can read the values.`

// fallbackFlags are the flags of the commands that can work while the cluster is away.
type fallbackFlags struct {
	path, keyPath string
	maxStale      time.Duration
}

// register adds the flags to a command that has its RunE.
func (o *fallbackFlags) register(a *app, cmd *cobra.Command) {
	cmd.Long += fallbackHelp
	f := cmd.Flags()
	f.StringVar(&o.path, "fallback", "", "keep the values in this encrypted file, and take them from it during an outage")
	f.StringVar(&o.keyPath, "fallback-key", "", "file with the key of --fallback; it is created if it is missing")
	f.DurationVar(&o.maxStale, "max-stale", 24*time.Hour, "do not use a fallback that is older than this")
	body := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		switch {
		case (o.path == "") != (o.keyPath == ""):
			return usage("--fallback FILE and --fallback-key FILE need each other")
		case o.maxStale <= 0, o.path == "" && f.Changed("max-stale"):
			return usage("--max-stale takes a time like 24h, and needs --fallback")
		case o.path == "-" || o.keyPath == "-":
			return usage("--fallback and --fallback-key take files, and not -")
		case o.path != "":
			a.set.hedgeAfter = fallback.HedgeAfter
		}
		return body(cmd, list)
	}
}

// open returns the fallback file for a subject, to which it adds the cluster and the namespaces. It returns nil
// without --fallback. others are the command's own files.
func (o *fallbackFlags) open(a *app, read *readOptions, subject fallback.Subject, others ...string) (*fallback.File, error) {
	isOurs := func(name string) bool {
		return name != "" && (outfile.Same(name, o.path) || outfile.Same(name, o.keyPath))
	}
	switch {
	case o.path == "":
		return nil, nil
	case !read.at.IsZero() || read.how == dsv.Local:
		return nil, usage("--fallback keeps current values, so it does not go with --at or --consistency local")
	case outfile.Same(o.path, o.keyPath), slices.ContainsFunc(others, isOurs), isOurs(a.set.CA):
		return nil, usage("--fallback and --fallback-key each need a file of their own")
	}
	a.warnIfReadable(o.keyPath)
	subject.Addr = a.set.Addr
	subject.CAFile = a.set.CA
	subject.CAPEM = a.set.caPEM
	subject.Fingerprint = contexts.For(a.getenv).GivenFingerprint(a.set.pinnedBy, a.set.fingerprint)
	subject.Namespaces = append(lists.Map(read.fallbacks, dsv.Namespace.String), a.set.Namespace)
	return fallback.Open(fallback.Options{
		Path: o.path, KeyPath: o.keyPath, MaxStale: o.maxStale, Patience: a.flags.Timeout, Subject: subject, Note: a.note, Probe: a.probe,
	})
}

// probe asks each node once, without credentials.
func (a *app) probe(ctx context.Context) error {
	unauthenticated := *a
	unauthenticated.set.dropCredentials()
	unauthenticated.set.once = true
	c, err := unauthenticated.client()
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.WhoAmI(ctx)
	return err
}
