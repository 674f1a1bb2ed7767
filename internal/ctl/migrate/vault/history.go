package vault

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// history describes an entry. It has no versions if a versioned engine has none.
func (kv *vaultKV) history(ctx context.Context, path string) (migrate.History, error) {
	now := time.Now()
	if !kv.versioned {
		h, err := vaultMetadata{Versions: map[uint64]vaultVersion{1: {Created: now}}}.history(now)
		h.Undated = true
		h.VersionsKept = 1
		return h, err
	}
	route := kv.route("metadata/", path)
	answer, err := kv.vault.get(ctx, route, nil)
	if err != nil || answer.notFound() {
		return migrate.History{}, err
	}
	if date, err := http.ParseTime(answer.header.Get("Date")); err == nil && date.After(now) { // Vault's clock is ahead.
		now = date.Add(time.Second)
	}
	var metadata vaultMetadata
	malformed := json.Unmarshal(answer.Data, &metadata)
	h, err := metadata.history(now)
	if err := cmp.Or(malformed, err); err != nil {
		return h, vaultError("Vault's answer for " + route + " cannot be imported: " + err.Error())
	}
	applyLimits(&h, metadata.vaultLimits, kv.limits)
	return h, nil
}

// vaultMetadata is what a KV engine of version 2 says about an entry.
type vaultMetadata struct {
	vaultLimits
	Versions map[uint64]vaultVersion
	Custom   map[string]string `json:"custom_metadata"`
}

type vaultVersion struct {
	Created   time.Time `json:"created_time"`
	Deletion  string    `json:"deletion_time"` // "" for none; in the future under delete_version_after
	Destroyed bool
	CreatedBy vaultActor `json:"created_by"`
	DeletedBy vaultActor `json:"deleted_by"`
}

// vaultActor is who did something. Only Vault 1.21 and later record that.
type vaultActor struct{ Actor string }

func (a vaultActor) author() string {
	if a.Actor == "" {
		return ""
	}
	name := "vault:" + strings.Join(strings.Fields(output.Sanitize(a.Actor)), " ")
	return strings.ToValidUTF8(name[:min(len(name), dsv.MaxImportedAuthor)], "")
}

func (m vaultMetadata) history(now time.Time) (migrate.History, error) {
	maps.DeleteFunc(m.Custom, func(_, value string) bool { return value == "" }) // No label is empty.
	labels, badLabels := dsv.LabelsOf(m.Custom)
	h := migrate.History{JSON: true, Labels: labels}
	var replaced time.Time
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(m.Versions))) {
		v, err := m.Versions[number].imported(number, replaced, now)
		if err != nil {
			return h, err
		}
		h.Versions = append(h.Versions, v)
		replaced = m.Versions[number].Created
	}
	slices.Reverse(h.Versions)
	return h, badLabels
}

// imported describes a version that was current until it was deleted or replaced. replaced is zero for the last one.
func (v vaultVersion) imported(number uint64, replaced, now time.Time) (out migrate.Version, _ error) {
	deletion, err := time.Parse(time.RFC3339Nano, v.Deletion)
	if number == 0 || v.Created.IsZero() || err != nil && v.Deletion != "" {
		return out, fmt.Errorf("version %d has no valid number or time", number)
	}
	out.Version = number
	out.Author = v.CreatedBy.author()
	out.Destroyed = v.Destroyed
	end := replaced
	if deletion.After(now) {
		out.Expires.Time = deletion
	} else if !deletion.IsZero() {
		out.DeletedAt.Time = deletion
		out.DeletedBy = v.DeletedBy.author()
		out.Destroyed = true
		out.Recoverable = !v.Destroyed
		if end.IsZero() || deletion.Before(end) {
			end = deletion
		}
	}
	out.Intervals = []dsv.Interval{{From: dsv.Time{Time: v.Created}, To: dsv.Time{Time: end}}}
	return out, nil
}
