package main

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// maxVaultDepth bounds the walk through folders. No namespace is as deep, but --except may leave entries out.
const maxVaultDepth = 64

// readVault reads all entries of a KV engine at and below a path, which begins with the mount.
// Whatever it leaves out without an error, it names in a note.
func (in *importer) readVault(ctx context.Context, vault *vaultClient, from string) error {
	kv, err := vault.openKV(ctx, from)
	if err != nil {
		return err
	}
	entries, err := in.listVault(ctx, kv, from)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(entries))
	values, err := in.gather(ctx, names, func(ctx context.Context, name string) (dsv.Secret, error) {
		fields, err := kv.read(ctx, entries[name])
		return dsv.SecretOf(fields), err
	})
	if err != nil {
		return err
	}
	in.objects = map[string]attributes{}
	for _, name := range names {
		if value, live := values[name]; live {
			in.objects[name] = attributes{json: true}
			in.add(0, name, value.Reveal())
		} else {
			in.note("left out: the newest version of %s is deleted", name)
		}
	}
	return nil
}

// vaultEntries maps the names of secrets to the paths of their entries.
type vaultEntries map[string]string

// listVault finds the entries at and below a path.
func (in *importer) listVault(ctx context.Context, kv *vaultKV, from string) (vaultEntries, error) {
	base := strings.TrimPrefix(from+"/", kv.mount)
	entries, err := in.vaultEntryAt(ctx, kv, strings.TrimSuffix(base, "/"))
	if err != nil {
		return nil, err
	}
	return entries, in.findVaultEntries(ctx, kv, base, entries)
}

// vaultHas reports whether there is something to import at a path. With --history it need not be live.
func (in *importer) vaultHas(ctx context.Context, kv *vaultKV, path string) (bool, error) {
	if in.history && kv.versioned {
		h, err := kv.history(ctx, path)
		return len(h.Versions) > 0, err
	}
	fields, err := kv.read(ctx, path)
	return fields != nil, err
}

// vaultEntryAt returns the entry at a path, if there is one: a path can be an entry and a folder at once.
func (in *importer) vaultEntryAt(ctx context.Context, kv *vaultKV, at string) (vaultEntries, error) {
	entries := vaultEntries{}
	if at == "" {
		return entries, nil
	}
	exists, err := in.vaultHas(ctx, kv, at)
	name := vaultName("", path.Base(at))
	switch {
	case dsv.KindOf(err) == dsv.KindDenied:
		in.note("note: an entry %s itself, if there is one, is left out: %v", kv.mount+at, err)
	case err != nil:
		return nil, err
	case exists && !in.skips(name):
		entries[name] = at
	}
	return entries, nil
}

// findVaultEntries adds the entries of the folder base, and of all folders below it.
func (in *importer) findVaultEntries(ctx context.Context, kv *vaultKV, base string, entries vaultEntries) error {
	for queue := []string{""}; len(queue) > 0; queue = queue[1:] {
		folder := queue[0]
		shown := strings.TrimSuffix(kv.mount+base+folder, "/")
		keys, err := kv.list(ctx, base+folder)
		onlyTheEntry := folder == "" && len(entries) == 1 && dsv.KindOf(err) == dsv.KindDenied
		switch {
		case onlyTheEntry:
			in.note("note: entries below %s, if there are any, are left out: %v", shown, err)
		case err != nil:
			return err
		case folder != "" && len(keys) == 0:
			in.note("left out: Vault names the folder %s, but lists nothing in it", shown)
		case strings.Count(folder, "/") > maxVaultDepth:
			return usage(shown + " lies too deep. Import its folders one by one")
		}
		for _, key := range keys {
			name := vaultName(folder, key)
			switch {
			case strings.HasSuffix(key, "/"):
				queue = append(queue, folder+key)
			case in.skips(name):
			case entries[name] != "":
				in.fault(0, name, "would be the name of two entries: import the path above it")
			default:
				entries[name] = base + folder + key
			}
		}
	}
	return nil
}

// vaultName returns the name of a key in a folder, spelt as DSV's own Vault API spells it.
func vaultName(folder, key string) string {
	return nameIn(dsv.EscapeSegment(strings.TrimSuffix(folder, "/")), dsv.EscapeKey(key))
}
