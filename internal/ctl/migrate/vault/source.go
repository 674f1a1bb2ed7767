package vault

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// maxVaultDepth bounds the walk through folders. No namespace may be that deep, but --except may exclude the deep entries.
const maxVaultDepth = 64

// Selection says which entries a [Source] has. The client prints a note for anything else that it skips without an error.
type Selection struct {
	Path    string                    // begins with the mount; the entries at and below it count
	History bool                      // the limits of the mount are read, and an entry at Path counts even if it is not live
	Skip    func(name string) bool    // reports the names to leave out
	Fault   func(name, detail string) // gets each name that cannot be imported
}

// Source is a path of a KV engine. It is a [migrate.Source].
type Source struct {
	selection Selection
	kv        *vaultKV
	entries   vaultEntries
}

// Open finds the engine of a selection.
func (v *Client) Open(ctx context.Context, selection Selection) (*Source, error) {
	kv, err := v.openKV(ctx, selection.Path)
	if err == nil {
		err = v.refuseProtected(ctx, selection.Path)
	}
	var refusal error
	if err == nil && selection.History && kv.versioned {
		refusal, err = kv.readLimits(ctx)
	}
	if err != nil {
		return nil, err
	}
	if refusal != nil {
		v.note("WARNING: the mount's limits are not imported. Neither is the max_versions of its entries, since the mount's may be higher. "+
			"Give the token read on %sconfig. %v", kv.mount, refusal)
	}
	return &Source{selection: selection, kv: kv}, nil
}

// ReadLimits makes [Source.History] include the limits of the mount, as far as the token may read them, even though the
// selection has no History.
func (s *Source) ReadLimits(ctx context.Context) (err error) {
	if s.kv.versioned {
		_, err = s.kv.readLimits(ctx)
	}
	return err
}

// Versioned reports whether the engine keeps versions.
func (s *Source) Versioned() bool { return s.kv.versioned }

// Names lists the entries, sorted. The other methods take these names.
func (s *Source) Names(ctx context.Context) (_ []string, err error) {
	s.entries, err = s.listVault(ctx)
	return slices.Sorted(maps.Keys(s.entries)), err
}

// Newest returns the fields of an entry's newest version as a JSON object, or no bytes if that is deleted.
func (s *Source) Newest(ctx context.Context, name string) (dsv.Secret, error) {
	fields, err := s.kv.read(ctx, s.entries[name])
	return dsv.SecretOf(fields), err
}

// History describes the versions of an entry.
func (s *Source) History(ctx context.Context, name string) (migrate.History, error) {
	return s.kv.history(ctx, s.entries[name])
}

// Value returns the fields of one version as a JSON object.
func (s *Source) Value(ctx context.Context, name string, version uint64) (dsv.Secret, error) {
	fields, err := s.kv.readVersion(ctx, s.entries[name], version)
	if err == nil && fields == nil {
		err = vaultError(fmt.Sprintf("Vault lists version %d of %s, but gives no value. If it has just been deleted, run the import again", version, name))
	}
	return dsv.SecretOf(fields), err
}

// vaultEntries maps the names of secrets to the paths of their entries.
type vaultEntries map[string]string

// listVault finds the entries at and below a path.
func (s *Source) listVault(ctx context.Context) (vaultEntries, error) {
	base := strings.TrimPrefix(s.selection.Path+"/", s.kv.mount)
	entries, err := s.vaultEntryAt(ctx, strings.TrimSuffix(base, "/"))
	if err != nil {
		return nil, err
	}
	return entries, s.findVaultEntries(ctx, base, entries)
}

// vaultHas reports whether there is something to import at a path. With --history it need not be live.
func (s *Source) vaultHas(ctx context.Context, path string) (bool, error) {
	if s.selection.History && s.kv.versioned {
		h, err := s.kv.history(ctx, path)
		return len(h.Versions) > 0, err
	}
	fields, err := s.kv.read(ctx, path)
	return fields != nil, err
}

// vaultEntryAt returns the entry at a path, if there is one: a path can be an entry and a folder at once.
func (s *Source) vaultEntryAt(ctx context.Context, at string) (vaultEntries, error) {
	entries := vaultEntries{}
	if at == "" {
		return entries, nil
	}
	exists, err := s.vaultHas(ctx, at)
	name := vaultName("", path.Base(at))
	switch {
	case dsv.KindOf(err) == dsv.KindDenied:
		s.kv.vault.note("note: an entry %s itself, if there is one, is left out: %v", s.kv.mount+at, err)
	case err != nil:
		return nil, err
	case exists && !s.selection.Skip(name):
		entries[name] = at
	}
	return entries, nil
}

// findVaultEntries adds the entries of the folder base, and of all folders below it.
func (s *Source) findVaultEntries(ctx context.Context, base string, entries vaultEntries) error {
	for queue := []string{""}; len(queue) > 0; queue = queue[1:] {
		folder := queue[0]
		shown := strings.TrimSuffix(s.kv.mount+base+folder, "/")
		keys, err := s.kv.list(ctx, base+folder)
		onlyTheEntry := folder == "" && len(entries) == 1 && dsv.KindOf(err) == dsv.KindDenied
		switch {
		case onlyTheEntry:
			s.kv.vault.note("note: entries below %s, if there are any, are left out: %v", shown, err)
		case err != nil:
			return err
		case folder != "" && len(keys) == 0:
			s.kv.vault.note("left out: Vault names the folder %s, but lists nothing in it", shown)
		case strings.Count(folder, "/") > maxVaultDepth:
			return dsv.Invalid("", shown+" is nested too deeply. Import its folders one by one")
		}
		for _, key := range keys {
			name := vaultName(folder, key)
			switch {
			case strings.HasSuffix(key, "/"):
				queue = append(queue, folder+key)
			case s.selection.Skip(name):
			case entries[name] != "":
				s.selection.Fault(name, "would be the name of two entries: import the path above it")
			default:
				entries[name] = base + folder + key
			}
		}
	}
	return nil
}

// vaultName returns the name of a key in a folder, spelt as DSV's own Vault API spells it.
func vaultName(folder, key string) string {
	return strings.TrimPrefix(dsv.EscapeSegment(strings.TrimSuffix(folder, "/"))+":"+dsv.EscapeKey(key), ":")
}
