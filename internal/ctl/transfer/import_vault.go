package transfer

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/migrate/vault"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// ReadVault reads all entries of a KV engine at and below a path, which begins with the mount.
// It prints a note for each entry that it skips without an error.
func (in *Importer) ReadVault(ctx context.Context, c *vault.Client, path string) error {
	source, err := c.Open(ctx, in.vaultSelection(path))
	if err != nil {
		return err
	}
	names, err := source.Names(ctx)
	if err != nil {
		return err
	}
	values, err := Gather(ctx, in.Note, names, source.Newest)
	if err != nil {
		return err
	}
	in.attrs = map[string]Attributes{}
	for _, name := range names {
		switch value, live := values[name]; {
		case !live:
			in.Note("left out: the newest version of %s is deleted", name)
		case !in.refusesValue(0, name, value.Reveal()):
			in.attrs[name] = Attributes{Properties: carried.Properties{JSON: true}}
			in.add(0, name, value.Reveal())
		}
	}
	if source.Versioned() && len(values) > 0 {
		in.Note("note: only the newest versions are imported, without limits, expiries and labels; --history imports all of that")
	}
	in.vault = source
	in.mount = source.Mount()
	return nil
}

// WarnOfLimits warns of each namespace limit that is stricter than Vault's for the secrets that [Importer.ReadVault]
// has read. If the comparison fails, it only prints a note, because the import does not depend on it.
func (in *Importer) WarnOfLimits(ctx context.Context, c *client.Client) {
	if in.vault == nil {
		return
	}
	secrets := lists.FilterMap(slices.Sorted(maps.Keys(in.all)), func(name string) (*migrate.Secret, bool) {
		p, err := ResolveName(in.Namespace, name)
		return &migrate.Secret{Name: name, Path: p}, err == nil
	})
	loadHistory := func(ctx context.Context, i int) error {
		h, err := in.vault.History(ctx, secrets[i].Name)
		h.Limits.MaxVersions = 0 // This import does not copy the limit to the secret.
		secrets[i].History = h
		if dsv.KindOf(err) == dsv.KindDenied { // Assume that the entry has no limits.
			return nil
		}
		return err
	}
	err := in.warnOfLimits(ctx, c, secrets, func() error {
		if err := in.vault.ReadLimits(ctx); err != nil {
			return err
		}
		return forEach(ctx, in.Note, "compared the limits of", len(secrets), loadHistory)
	})
	if err != nil {
		in.Note("note: the limits of the namespaces are not compared with Vault's: %v", err)
	}
}

// VaultHistory returns the entries that ReadVault would read, with their versions, as a source for [Importer.Inspect].
func (in *Importer) VaultHistory(ctx context.Context, c *vault.Client, path string) (migrate.Source, error) {
	chosen := in.vaultSelection(path)
	chosen.History = true
	source, err := c.Open(ctx, chosen)
	if err != nil {
		return nil, err
	}
	if !source.Versioned() {
		in.Note("note: version 1 of KV keeps no history, so each entry is imported as version 1, dated now")
	}
	in.mount = source.Mount()
	return source, nil
}

func (in *Importer) vaultSelection(path string) vault.Selection {
	fault := func(name, detail string) { in.addFault(0, name, detail) }
	return vault.Selection{Path: strings.Trim(path, "/"), Skip: in.except().match, Fault: fault}
}
