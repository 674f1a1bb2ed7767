package transfer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

func (m *Move) warn(format string, args ...any) {
	m.Warnings = append(m.Warnings, fmt.Sprintf(format, args...))
}

func (m *Move) findWarnings(ctx context.Context) error {
	for i, s := range m.Secrets {
		if hidden := s.History.Recoverable(); len(hidden) > 0 {
			m.warn("the deleted %s of %s will be destroyed", versionList(hidden), s.From)
		}
		if renewer := s.History.Labels.Map()[dsv.RenewedByLabel]; renewer != "" {
			m.warn("%s is renewed by %s, which knows only the old name. Stop that first, and give it the new name: "+
				"see docs/reference/secrets.md#moves", s.From, renewer)
		}
		if secret, isRecord := attachment.SecretOf(s.From, s.History.Labels); isRecord && i >= m.numRotationRecords {
			m.warn("%s is the rotation record of %s, whose rights will no longer guard its passwords", s.From, secret)
		}
	}
	m.Costs = append(m.Costs, m.costInHistory())
	if err := m.warnOfReaders(ctx); err != nil {
		return err
	}
	if err := m.warnOfMounts(ctx); err != nil {
		return err
	}
	return m.warnOfLimits(ctx)
}

// costInHistory says what the history and the rollback of namespaces lose. Both go by what has happened under a name.
func (m *Move) costInHistory() string {
	if m.movesNamespace() {
		return fmt.Sprintf("each secret keeps its versions, but the history of the namespaces in %s will begin with this move, "+
			"so they cannot be rolled back to an earlier time. A single secret still can", m.To.NS)
	}
	return fmt.Sprintf("the secret keeps its versions, but a rollback of all of %s to an earlier time will have to leave it out",
		strings.Join(slices.Compact([]string{m.From.NS.String(), m.To.NS.String()}), " or "))
}

// warnOfMounts warns if secrets leave a mount for a namespace with no mount or another KV version.
// It also warns if they enter a mount that would purge them when it is disabled.
func (m *Move) warnOfMounts(ctx context.Context) error {
	if m.Client.EndToEnd() { // The new names are protected, so no mount serves or purges them.
		return nil
	}
	mounts, err := m.Client.Mounts(ctx, "")
	if err != nil {
		return err
	}
	warnings := map[string]bool{}
	for _, s := range m.Secrets {
		from := mountOf(mounts, s.From.NS)
		to := mountOf(mounts, s.Path.NS)
		if from.Path != "" && from.Version != to.Version {
			warnings[fmt.Sprintf("the mount %s of KV version %d does not move. If Vault's clients need one at the new name, "+
				"first run dsvctl mount create", from.Path, from.Version)] = true
		}
		if to.Path != "" && to.Path != from.Path && !to.Adopted {
			warnings[fmt.Sprintf("disabling the mount %s will purge what moves into it. To prevent that, "+
				"run dsvctl mount update %[1]s --adopt", to.Path)] = true
		}
	}
	m.Warnings = append(m.Warnings, slices.Sorted(maps.Keys(warnings))...)
	return nil
}

// mountOf returns the mount that contains a namespace, or the zero Mount.
func mountOf(mounts []dsv.Mount, ns dsv.Namespace) dsv.Mount {
	for _, mount := range mounts {
		if auth.PrefixOf(namespaceOf(mount.Path)).Covers(ns) {
			return mount
		}
	}
	return dsv.Mount{}
}

// warnOfLimits warns of each effective limit that will change, because the limits of a namespace do not
// move with its secrets.
func (m *Move) warnOfLimits(ctx context.Context) error {
	targets := namespacesOf(lists.Map(m.Secrets, func(s *MovedSecret) dsv.Path { return s.Path }))
	limits, err := fanout.Map(ctx, fanout.Requests, targets, func(ctx context.Context, ns dsv.Namespace) (dsv.NamespaceLimits, error) {
		return m.Client.Limits(ctx, ns, nil)
	})
	if err != nil {
		return err
	}
	inherited := map[dsv.Namespace]dsv.Limits{}
	for i, ns := range targets {
		inherited[ns] = limits[i].Effective
	}
	affected := map[string][]*migrate.Secret{}
	for _, s := range m.Secrets {
		after := combineLimits(s.History.Limits, inherited[s.Path.NS])
		for _, change := range limitChanges(s.History.Origin.Metadata.Effective, after) {
			affected[change] = append(affected[change], &s.Secret)
		}
	}
	for _, change := range slices.Sorted(maps.Keys(affected)) {
		m.warn("for %s, %s. To keep it, first run dsvctl ns limits", sampleNames(affected[change], func(*migrate.Secret) bool { return true }), change)
	}
	return nil
}

// combineLimits returns the effective limits where both a and b apply: see [dsv.Limits].
func combineLimits(a, b dsv.Limits) dsv.Limits {
	return dsv.Limits{
		MaxVersions: max(a.MaxVersions, b.MaxVersions),
		TTLSeconds:  min(cmp.Or(a.TTLSeconds, b.TTLSeconds), cmp.Or(b.TTLSeconds, a.TTLSeconds)),
		CASRequired: a.CASRequired || b.CASRequired,
	}
}

func limitChanges(before, after dsv.Limits) (changes []string) {
	if before.MaxVersions != after.MaxVersions {
		changes = append(changes, limitChange("max-versions", before.MaxVersions, after.MaxVersions, "the next write destroys all older versions"))
	}
	if before.TTLSeconds != after.TTLSeconds {
		ttl := func(l dsv.Limits) time.Duration { return time.Duration(l.TTLSeconds) * time.Second }
		changes = append(changes, limitChange("ttl", ttl(before), ttl(after), "new versions expire sooner"))
	}
	if before.CASRequired != after.CASRequired {
		changes = append(changes, fmt.Sprintf("cas-required changes from %t to %t", before.CASRequired, after.CASRequired))
	}
	return changes
}

func limitChange[T int64 | time.Duration](name string, before, after T, ifTighter string) string {
	switch {
	case after == 0:
		return fmt.Sprintf("%s changes from %v to none", name, before)
	case before == 0:
		return fmt.Sprintf("%s changes from none to %v, so %s", name, after, ifTighter)
	case after < before:
		return fmt.Sprintf("%s changes from %v to %v, so %s", name, before, after, ifTighter)
	}
	return fmt.Sprintf("%s changes from %v to %v", name, before, after)
}

// versionList returns "version 1" or "versions 1,2", with the numbers as --versions takes them.
func versionList(versions []uint64) string {
	numbers := strings.Join(lists.Map(versions, func(v uint64) string { return strconv.FormatUint(v, 10) }), ",")
	if len(versions) == 1 {
		return "version " + numbers
	}
	return "versions " + numbers
}
