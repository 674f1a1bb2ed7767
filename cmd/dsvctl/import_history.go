package main

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/migrate"
)

// historyImport is secret import --history.
type historyImport struct {
	*importer
	from    string
	source  migrate.Source
	listed  []string // all names of the source, sorted
	secrets []*migrate.Secret
}

// importHistory checks all names, then imports them, and then compares both sides.
func (in *importer) importHistory(ctx context.Context, c *client.Client, from string, dry bool) error {
	h := &historyImport{importer: in, from: from}
	switch path, isVault := strings.CutPrefix(from, "vault:"); {
	case migrate.IsLegacy(from):
		old, err := migrate.OpenLegacy(from, in.sourceToken, in.set.Timeout)
		if err != nil {
			return err
		}
		defer old.Close()
		h.source = old
	case isVault:
		vault, err := in.vaultFromEnv()
		if err != nil {
			return err
		}
		path = strings.Trim(path, "/")
		kv, err := vault.openKV(ctx, path)
		if err != nil {
			return err
		}
		if !kv.versioned {
			in.note("note: version 1 of KV keeps no history, so each entry comes as version 1, from now on")
		}
		h.source = &vaultSource{in: in, kv: kv, from: path}
	default:
		return usage(from + " has no history: --history takes vault:MOUNT[/PATH], or the directory of a cluster of release 4b0478b")
	}
	err := h.run(ctx, c, dry)
	if dsv.CodeOf(err) == dsv.CodeDenied {
		in.note("--history takes the verbs import, history and read, and destroy for an entry with max_versions")
	}
	return err
}

func (h *historyImport) run(ctx context.Context, c *client.Client, dry bool) error {
	if err := h.inspect(ctx, c); err != nil {
		return err
	}
	if dry {
		return h.printPlan()
	}
	var versions, done atomic.Int64
	err := h.forEach(ctx, "imported", len(h.secrets), func(ctx context.Context, i int) error {
		n, err := h.secrets[i].Copy(ctx)
		versions.Add(int64(n))
		if err == nil {
			done.Add(1)
		}
		return err
	})
	if err != nil {
		h.note("%d of %d are done before this. Run the same command again: it goes on from here", done.Load(), len(h.secrets))
		return err
	}
	h.note("imported %s", output.Some(int(versions.Load()), "version"))
	return h.compare(ctx)
}

// inspect finds the secrets to import, and refuses all if one of their names cannot be had.
func (h *historyImport) inspect(ctx context.Context, c *client.Client) (err error) {
	if h.listed, err = h.source.Names(ctx); err != nil {
		return err
	}
	var all []*migrate.Secret
	for _, name := range h.listed {
		switch p, err := under(h.ns, name); {
		case h.skips(name):
		case err != nil:
			h.fault(0, name, "cannot be stored: "+err.Error())
		default:
			all = append(all, &migrate.Secret{Source: h.source, Name: name, Target: c, Path: p})
		}
	}
	h.checkExcept()
	if err := h.forEach(ctx, "checked", len(all), func(ctx context.Context, i int) error { return all[i].Inspect(ctx) }); err != nil {
		return err
	}
	for _, s := range all {
		switch {
		case len(s.History.Versions) == 0:
			h.note("left out: %s has no version", s.Name)
		case s.State == migrate.Taken:
			h.faults = append(h.faults, dsv.Fault{Name: s.Path.String(), Code: dsv.CodeExists,
				Detail: "has a history of its own here: import into another namespace, or leave it out with --except"})
		default:
			h.secrets = append(h.secrets, s)
		}
		if hidden := s.History.Recoverable(); len(hidden) > 0 {
			h.note("WARNING: the deleted versions %v of %s come as destroyed, since Vault hides their values. "+
				"To bring those, undelete them there before the import", hidden, s.Name)
		}
	}
	if len(h.faults) > 0 {
		return dotenv.Refusal(h.from, h.faults)
	}
	if len(h.secrets) == 0 {
		return nothingToImport(h.from)
	}
	return nil
}

func (h *historyImport) printPlan() error {
	type planned struct {
		Secret   string        `json:"secret"`
		State    migrate.State `json:"state"`
		Versions int           `json:"versions"`
	}
	plan := lists.Map(h.secrets, func(s *migrate.Secret) planned { return planned{s.Path.String(), s.State, len(s.History.Versions)} })
	return h.print(map[string]any{"secrets": plan}, func(w io.Writer) {
		for _, p := range plan {
			output.Row(w, string(p.State), p.Secret, output.Some(p.Versions, "version"))
		}
	})
}

// compare also lists the source again, in case that it has got more secrets meanwhile.
func (h *historyImport) compare(ctx context.Context) error {
	differences := make([]dsv.Fault, len(h.secrets))
	err := h.forEach(ctx, "compared", len(h.secrets), func(ctx context.Context, i int) error {
		detail, err := h.secrets[i].Compare(ctx)
		differences[i] = dsv.Fault{Name: h.secrets[i].Path.String(), Code: dsv.CodeVersionMismatch, Detail: detail}
		return err
	})
	if err != nil {
		return err
	}
	differences = slices.DeleteFunc(differences, func(f dsv.Fault) bool { return f.Detail == "" })
	names, err := h.source.Names(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, known := slices.BinarySearch(h.listed, name); !known && !h.skips(name) {
			differences = append(differences, dsv.Fault{Name: name, Code: dsv.CodeNotFound, Detail: "is new at the source: run the command again"})
		}
	}
	if len(differences) > 0 {
		return &dsv.Error{Kind: dsv.KindConflict, Code: dsv.CodeVersionMismatch, Faults: differences,
			Detail: "the two sides differ in " + output.Some(len(differences), "secret") +
				". If the source is right, remove each here with dsvctl secret purge, and run the command again"}
	}
	h.note("compared %s: both sides have the same versions, times and values", output.Some(len(h.secrets), "secret"))
	return nil
}
