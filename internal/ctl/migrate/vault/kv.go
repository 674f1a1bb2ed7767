package vault

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
)

// vaultKV is a KV engine of version 1 or 2. Paths are relative to its mount.
type vaultKV struct {
	vault     *Client
	mount     string // relative to the client's namespace, with a final slash
	versioned bool
	info      engineInfo
	limits    *vaultLimits // of the mount; nil while they are unknown
}

// openKV finds the engine that has a path. The path may begin with child namespaces.
func (v *Client) openKV(ctx context.Context, path string) (*vaultKV, error) {
	answer, err := v.get(ctx, "sys/internal/ui/mounts/"+path, nil)
	if err != nil {
		return nil, err
	}
	var mount engineInfo
	_ = json.Unmarshal(answer.Data, &mount) // an answer of another form is no KV engine
	kv := &vaultKV{vault: v, mount: mountIn(path+"/", mount.Path), versioned: mount.Options.Version == "2", info: mount}
	if !mount.isKV() {
		return nil, dsv.Invalid("", path+" is not in a KV secrets engine")
	}
	if kv.mount == "" {
		return nil, dsv.Invalid("", "Vault names the mount "+mount.Path+", which is not part of "+path+
			". Put the whole namespace into VAULT_NAMESPACE, and begin the path with the mount")
	}
	return kv, nil
}

// mountIn returns the prefix of path that is the mount, or "".
// For a path in a child namespace, a server names the mount relative to either the root namespace or that child.
func mountIn(path, named string) string {
	for rest := named; rest != ""; _, rest, _ = strings.Cut(rest, "/") {
		if strings.HasPrefix(path, rest) {
			return rest
		}
	}
	if child, _, found := strings.Cut(path, "/"+named); found && named != "" {
		return child + "/" + named
	}
	return ""
}

// read returns the fields of an entry's newest version as a JSON object. It returns nil if there is no
// such entry, or if that version is deleted.
func (kv *vaultKV) read(ctx context.Context, path string) (json.RawMessage, error) {
	return kv.readVersion(ctx, path, 0)
}

// readVersion is read for a version by its number; 0 is the newest.
func (kv *vaultKV) readVersion(ctx context.Context, path string, number uint64) (json.RawMessage, error) {
	var query url.Values
	if kv.versioned && number > 0 {
		query = url.Values{"version": {strconv.FormatUint(number, 10)}}
	}
	route := kv.route("data/", path)
	answer, err := kv.vault.get(ctx, route, query)
	if err != nil || answer.notFound() {
		return nil, err
	}
	if !kv.versioned {
		return answer.Data, nil
	}
	var version struct {
		Data     json.RawMessage
		Metadata struct {
			Destroyed    bool
			DeletionTime string `json:"deletion_time"`
		}
	}
	err = json.Unmarshal(answer.Data, &version)
	switch {
	case err == nil && strings.HasPrefix(string(version.Data), "{"):
		return version.Data, nil
	case err == nil && (version.Metadata.Destroyed || version.Metadata.DeletionTime != ""):
		return nil, nil
	}
	return nil, vaultError("Vault's answer for " + route + " has no fields")
}

func (kv *vaultKV) route(section, path string) string {
	if kv.versioned {
		return kv.mount + section + path
	}
	return kv.mount + path
}

// list returns all keys of a folder, sorted. The keys of subfolders end with a slash.
// A policy of OpenBao can truncate a list silently, so list requests what follows the last key until it gets no new key.
func (kv *vaultKV) list(ctx context.Context, folder string) ([]string, error) {
	route := kv.route("metadata/", folder)
	page, limit, err := kv.firstPage(ctx, route)
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	firstSize := len(page)
	for len(page) > 0 {
		before := len(seen)
		for _, key := range page {
			seen[key] = true
		}
		if len(seen) == before {
			if len(page) < firstSize { // a last page that repeats the key which it was to follow
				break
			}
			return kv.listAtOnce(ctx, route, len(seen))
		}
		page, _, err = kv.page(ctx, route, slices.Max(page), limit)
		if err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(seen)), nil
}

// firstPage returns the first page, and a value of the parameter limit that the token's policy accepts.
// A policy can require that parameter, and refuses a value above its maximum without naming the maximum.
func (kv *vaultKV) firstPage(ctx context.Context, route string) (keys []string, limit string, err error) {
	var refusal error
	for _, limit := range []string{"", "max", "100", "10", "2", "1"} {
		keys, status, err := kv.page(ctx, route, "", limit)
		if status != http.StatusForbidden && status != http.StatusBadRequest {
			return keys, limit, err
		}
		refusal = cmp.Or(refusal, err)
	}
	return nil, "", refusal
}

// listAtOnce lists on a server that ignores the parameter after, as Vault does.
// The list is known to be complete only when it is shorter than the requested limit.
func (kv *vaultKV) listAtOnce(ctx context.Context, route string, known int) ([]string, error) {
	for limit := known + 1; ; limit *= 2 {
		keys, status, err := kv.page(ctx, route, "", strconv.Itoa(limit))
		if status == http.StatusForbidden {
			return kv.listUnlimited(ctx, route)
		}
		if err != nil {
			return nil, err
		}
		if len(keys) < known {
			return nil, vaultError("the list of " + route + " changed while it was read. Run the import again")
		}
		if len(keys) != limit {
			slices.Sort(keys)
			return slices.Compact(keys), nil
		}
	}
}

// listUnlimited lists where a policy sets a limit and the engine gives no next page. That is
// safe only if the engine ignores the limit too, as version 1 of OpenBao's KV does.
func (kv *vaultKV) listUnlimited(ctx context.Context, route string) ([]string, error) {
	keys, _, err := kv.page(ctx, route, "", "1")
	if err != nil {
		return nil, err
	}
	if len(keys) <= 1 {
		return nil, vaultError("the list of " + route + " may be cut off, and the server gives no next page. " +
			"Use a token whose policy has no pagination_limit")
	}
	slices.Sort(keys)
	return keys, nil
}

// page makes one list request, and returns the HTTP status too.
func (kv *vaultKV) page(ctx context.Context, route, after, limit string) (keys []string, status int, err error) {
	query := url.Values{"list": {"true"}}
	if after != "" {
		query.Set("after", after)
	}
	if limit != "" {
		query.Set("limit", limit)
	}
	answer, err := kv.vault.get(ctx, route, query)
	if err != nil || answer.notFound() {
		return nil, answer.status, err
	}
	var list struct{ Keys []string }
	if json.Unmarshal(answer.Data, &list) != nil {
		return nil, answer.status, vaultError("Vault's answer for " + route + " is not a list")
	}
	return list.Keys, answer.status, nil
}
