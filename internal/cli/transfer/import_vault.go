package transfer

import (
	"context"
	"strings"

	"github.com/dsvault/dsv/internal/cli/migrate"
	"github.com/dsvault/dsv/internal/cli/migrate/vault"
)

// ReadVault reads all entries of a KV engine at and below a path, which begins with the mount.
// Whatever it leaves out without an error, it names in a note.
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
	in.objects = map[string]Attributes{}
	for _, name := range names {
		if value, live := values[name]; live {
			in.objects[name] = Attributes{JSON: true}
			in.add(0, name, value.Reveal())
		} else {
			in.Note("left out: the newest version of %s is deleted", name)
		}
	}
	return nil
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
		in.Note("note: version 1 of KV keeps no history, so each entry comes as version 1, from now on")
	}
	return source, nil
}

func (in *Importer) vaultSelection(path string) vault.Selection {
	fault := func(name, detail string) { in.fault(0, name, detail) }
	return vault.Selection{Path: strings.Trim(path, "/"), Skip: in.skips, Fault: fault}
}
