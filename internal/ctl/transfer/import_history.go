package transfer

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// HistoryImport is an import of secrets with all their versions. Inspect has checked that all target names are available.
type HistoryImport struct {
	Secrets []*migrate.Secret

	in     *Importer
	from   string
	source migrate.Source
	listed []string // all names of the source, sorted
}

// Inspect checks each secret of a source against its target name in the cluster. It writes nothing.
// from is the name of the source in errors.
func (in *Importer) Inspect(ctx context.Context, c *client.Client, from string, source migrate.Source) (*HistoryImport, error) {
	h := &HistoryImport{in: in, from: from, source: source}
	if err := h.inspect(ctx, c); err != nil {
		return nil, err
	}
	return h, nil
}

// Copy imports the secrets one by one, and then compares both sides. A difference is an error of the kind conflict.
func (h *HistoryImport) Copy(ctx context.Context) error {
	var versions, done atomic.Int64
	err := forEach(ctx, h.in.Note, "imported", len(h.Secrets), func(ctx context.Context, i int) error {
		n, err := h.Secrets[i].Copy(ctx)
		versions.Add(int64(n))
		if err == nil {
			done.Add(1)
		}
		return err
	})
	if err != nil {
		h.in.Note("%d of %d were done before this error. Run the same command again to continue", done.Load(), len(h.Secrets))
		return err
	}
	h.in.Note("imported %s", output.Pluralize(int(versions.Load()), "version"))
	return h.compare(ctx)
}

// inspect finds the secrets to import. It refuses the whole import if one of their target names is not available.
func (h *HistoryImport) inspect(ctx context.Context, c *client.Client) (err error) {
	if h.listed, err = h.source.Names(ctx); err != nil {
		return err
	}
	var all []*migrate.Secret
	for _, name := range h.listed {
		switch p, err := ResolveName(h.in.Namespace, name); {
		case h.in.except().match(name):
		case err != nil:
			h.in.addFault(0, name, "cannot be stored: "+err.Error())
		default:
			all = append(all, &migrate.Secret{Source: h.source, Name: name, Target: c, Path: p})
		}
	}
	check, err := newTargetCheck(ctx, c)
	if err != nil {
		return err
	}
	pendingWriteOf := func(s *migrate.Secret) pendingWrite { return pendingWrite{to: s.Path, vacated: s.Vacated} }
	if err := check.validate(lists.Map(all, pendingWriteOf)...); err != nil {
		return err
	}
	h.in.faults = append(h.in.faults, h.in.except().unmatched()...)
	faults, err := collectFaults(ctx, h.in.Note, "checked", all, h.inspectSecret)
	if err != nil {
		return err
	}
	h.in.faults = append(h.in.faults, faults...)
	for _, s := range all {
		switch {
		case len(s.History.Versions) == 0:
			h.in.Note("left out: %s has no version", s.Name)
		case s.State == migrate.Taken:
			h.in.faults = append(h.in.faults, dsv.Fault{Name: s.Path.String(), Code: dsv.CodeExists,
				Detail: "has a history of its own here: import into another namespace, or leave it out with --except"})
		default:
			h.Secrets = append(h.Secrets, s)
		}
		if hidden := s.History.Recoverable(); len(hidden) > 0 && s.State == migrate.New && !h.in.DropDeleted {
			h.in.addFault(0, s.Name, "would lose its deleted "+versionList(hidden)+", since Vault hides such values: "+
				"undelete them there, or give --drop-deleted-versions")
		}
	}
	if len(h.in.faults) > 0 {
		return dotenv.Refusal(h.from, h.in.faults)
	}
	if len(h.Secrets) == 0 {
		return nothingToImport(h.from)
	}
	check.warn(h.in.Note, lists.Map(h.Secrets, pendingWriteOf))
	return h.in.warnOfLimits(ctx, c, h.Secrets, nil)
}

// inspectSecret reads both histories. It returns a fault if the value that programs would get is not the secret itself.
func (h *HistoryImport) inspectSecret(ctx context.Context, s *migrate.Secret) (*dsv.Fault, error) {
	if err := s.Inspect(ctx); err != nil || s.State != migrate.New || len(s.History.Versions) == 0 {
		return nil, err
	}
	newest := s.History.Versions[len(s.History.Versions)-1]
	if newest.Destroyed {
		return nil, nil
	}
	value, err := s.Source.Value(ctx, s.Name, newest.Version)
	if err != nil {
		return nil, err
	}
	defer value.Wipe()
	if detail := h.in.Guard.Fault(s.Name, value.Reveal()); detail != "" {
		return &dsv.Fault{Name: s.Name, Code: dsv.CodeInvalid, Detail: detail}, nil
	}
	return nil, nil
}

// compare checks each copy against its source. It also lists the source again, to find secrets that were added meanwhile.
func (h *HistoryImport) compare(ctx context.Context) error {
	differences := make([]dsv.Fault, len(h.Secrets))
	err := forEach(ctx, h.in.Note, "compared", len(h.Secrets), func(ctx context.Context, i int) error {
		detail, err := h.Secrets[i].Compare(ctx)
		differences[i] = dsv.Fault{Name: h.Secrets[i].Path.String(), Code: dsv.CodeVersionMismatch, Detail: detail}
		return err
	})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(h.Secrets, func(s *migrate.Secret) bool { return s.Unlimited }) {
		h.in.Note("WARNING: the mount's max_versions was not imported, since that needs the destroy right. Set it with dsvctl ns limits if you want it")
	}
	differences = slices.DeleteFunc(differences, func(f dsv.Fault) bool { return f.Detail == "" })
	names, err := h.source.Names(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, known := slices.BinarySearch(h.listed, name); !known && !h.in.except().match(name) {
			differences = append(differences, dsv.Fault{Name: name, Code: dsv.CodeNotFound, Detail: "is new at the source: run the command again"})
		}
	}
	if len(differences) > 0 {
		return &dsv.Error{Kind: dsv.KindConflict, Code: dsv.CodeVersionMismatch, Faults: differences,
			Detail: "the two sides differ in " + output.Pluralize(len(differences), "secret") +
				". If the source is right, remove each here with dsvctl secret purge, and run the command again"}
	}
	h.in.Note("compared %s: both sides have the same versions, times and values", output.Pluralize(len(h.Secrets), "secret"))
	return nil
}
