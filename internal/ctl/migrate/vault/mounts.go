package vault

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// engineInfo is a mount as Vault describes it.
type engineInfo struct {
	Path, Type, Description string
	Options                 struct{ Version string }
	Config                  struct {
		DefaultLease int64 `json:"default_lease_ttl"`
		MaxLease     int64 `json:"max_lease_ttl"`
	}
}

func (e engineInfo) isKV() bool {
	return e.Options.Version == "2" || e.Type == "kv" || e.Type == "generic"
}

// Mount is the KV engine of a [Source].
type Mount struct {
	Path     string          // relative to the client's namespace
	Folder   string          // the selected part of it; "" for all
	Settings dsv.MountChange // to create it in DSV
}

// Mount describes the engine.
func (s *Source) Mount() Mount {
	info := s.kv.info
	settings := dsv.MountChange{
		Version:             1,
		ImplicitVersion:     info.Options.Version == "",
		Description:         &info.Description,
		DefaultLeaseSeconds: &info.Config.DefaultLease,
		MaxLeaseSeconds:     &info.Config.MaxLease,
		Adopt:               true,
	}
	if s.kv.versioned {
		settings.Version = 2
	}
	return Mount{
		Path:     strings.TrimSuffix(s.kv.mount, "/"),
		Folder:   strings.Trim(strings.TrimPrefix(s.selection.Path+"/", s.kv.mount), "/"),
		Settings: settings,
	}
}

// IsEmptyMount reports whether the selection is a whole mount without any entry.
func (s *Source) IsEmptyMount(ctx context.Context) (bool, error) {
	if s.Mount().Folder != "" {
		return false, nil
	}
	keys, _, err := s.kv.firstPage(ctx, s.kv.route("metadata/", ""))
	return len(keys) == 0, err
}

// MountsBelow returns the KV mounts below a path ("" for all) that the token can see, sorted. It returns none for a
// path that lies in a mount. Other engines are named in a note.
func (v *Client) MountsBelow(ctx context.Context, path string) ([]string, error) {
	const route = "sys/internal/ui/mounts"
	answer, err := v.get(ctx, route, nil)
	if err != nil || answer.notFound() {
		return nil, err
	}
	var all struct{ Secret map[string]engineInfo }
	if json.Unmarshal(answer.Data, &all) != nil {
		return nil, vaultError("Vault's answer for " + route + " is not a list of mounts")
	}
	var mounts, others []string
	for name, engine := range all.Secret {
		switch {
		case strings.HasPrefix(path+"/", name):
			return nil, nil
		case path != "" && !strings.HasPrefix(name, path+"/"):
		case engine.isKV():
			mounts = append(mounts, strings.TrimSuffix(name, "/"))
		case !slices.Contains([]string{"sys/", "identity/", "cubbyhole/"}, name):
			others = append(others, name)
		}
	}
	if len(others) > 0 {
		slices.Sort(others)
		v.note("left out: these mounts are not KV engines: %s", strings.Join(others, " "))
	}
	slices.Sort(mounts)
	return mounts, nil
}
