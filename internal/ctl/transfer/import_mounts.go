package transfer

import (
	"context"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/migrate/vault"
)

// MountImport is the import of one KV mount of Vault. After its secrets are imported, the mount is created in DSV.
type MountImport struct {
	From      string // the path in Vault
	Namespace string // where its entries go
	Empty     bool   // the mount has no entries

	path     dsv.Namespace // of the mount in DSV
	settings dsv.MountChange
}

// PlanMounts returns the import of the mount that contains path, or else of each KV mount below path.
// It fails unless all of the mounts can be created in DSV. It changes nothing.
func PlanMounts(ctx context.Context, c *client.Client, source *vault.Client, path, namespace string) ([]MountImport, error) {
	path = strings.Trim(path, "/")
	paths, err := source.MountsBelow(ctx, path)
	switch {
	case err != nil:
		return nil, err
	case len(paths) == 0 && path == "":
		return nil, dsv.Invalid("", "Vault shows this token no KV mount")
	case len(paths) == 0:
		paths = []string{path}
	}
	plan := make([]MountImport, len(paths))
	for i, from := range paths {
		below := dsv.EscapeSegment(strings.TrimPrefix(from[len(path):], "/"))
		plan[i] = MountImport{From: from, Namespace: strings.Trim(namespace+"/"+below, "/")}
		if err := plan[i].inspect(ctx, source); err != nil {
			return nil, err
		}
		if err := plan[i].check(ctx, c); err != nil {
			return nil, fmt.Errorf("the mount %s cannot be recorded, so nothing is imported: %w", plan[i].path, err)
		}
	}
	return plan, nil
}

func (m *MountImport) inspect(ctx context.Context, c *vault.Client) error {
	source, err := c.Open(ctx, vault.Selection{Path: m.From})
	if err != nil {
		return err
	}
	m.settings = source.Mount().Settings
	if m.path = mountFor(source.Mount(), m.Namespace); m.path.IsZero() {
		return dsv.Invalid("", "--mounts needs the entries at their old paths in the mount: give -n "+dsv.EscapeSegment(m.From))
	}
	m.Empty, err = source.IsEmptyMount(ctx)
	return err
}

// mountFor returns the path that a mount must have for its entries to keep their paths after an import into namespace.
// It returns the zero Namespace if there is no such path.
func mountFor(source vault.Mount, namespace string) dsv.Namespace {
	name, found := strings.CutSuffix(namespace, strings.TrimSuffix("/"+dsv.EscapeSegment(source.Folder), "/"))
	path, err := dsv.ParseNamespace(name)
	if !found || err != nil {
		return dsv.Namespace{}
	}
	return path
}

// check returns the error that Create would get.
func (m *MountImport) check(ctx context.Context, c *client.Client) error {
	if len(*m.settings.Description) > dsv.MaxMountDescription {
		return dsv.Invalid("description", fmt.Sprintf("has more than %d bytes: shorten it in Vault", dsv.MaxMountDescription))
	}
	// An empty change needs the same rights, level and form of path as any other.
	if _, err := c.UpdateMount(ctx, m.path, dsv.MountChange{}); err != nil && dsv.KindOf(err) != dsv.KindNotFound {
		return err
	}
	first, _, _ := strings.Cut(m.path.String(), "/")
	others, err := c.Mounts(ctx, first)
	for _, other := range others {
		ours, theirs := m.path.String()+"/", other.Path+"/"
		overlaps := strings.HasPrefix(ours, theirs) || strings.HasPrefix(theirs, ours)
		same := ours == theirs && other.Version == m.settings.Version
		if overlaps && !same {
			return dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("DSV has the mount %s, of KV version %d", other.Path, other.Version))
		}
	}
	return err
}

// Create creates the mount in DSV, as an adopted mount. With dryRun it only prints a note.
func (m *MountImport) Create(ctx context.Context, c *client.Client, dryRun bool, note func(string, ...any)) error {
	if dryRun {
		note("would record the mount %s, of KV version %d", m.path, m.settings.Version)
		return nil
	}
	mount, err := c.CreateMount(ctx, m.path, m.settings)
	if err != nil {
		return fmt.Errorf("the secrets of %s are imported, but not its mount; run the import again: %w", m.From, err)
	}
	note("recorded the mount %s, of KV version %d", mount.Path, mount.Version)
	for _, warning := range mount.Warnings {
		note("WARNING: %s", warning)
	}
	return nil
}

// WarnOfMount warns if Vault's clients need the source's mount to exist in DSV, and it does not.
func (in *Importer) WarnOfMount(ctx context.Context, c *client.Client) {
	var problem string
	switch {
	case in.mount.Settings.Version == 1:
		problem = "has KV version 1, and its clients will not find these secrets"
	case strings.Contains(in.mount.Path, "/"):
		problem = "has a slash in its name, and Vault's clients may read and write other secrets than these"
	default:
		return
	}
	if ns, err := dsv.ParseNamespace(in.Namespace); err == nil {
		recorded, err := c.Mount(ctx, ns)
		if err == nil && recorded.Version == in.mount.Settings.Version && recorded.Path == mountFor(in.mount, in.Namespace).String() {
			return
		}
	}
	in.Note("WARNING: the mount %s %s. Give --mounts to record it", in.mount.Path, problem)
}
