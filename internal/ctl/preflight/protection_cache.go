package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/contexts"
)

const (
	// refreshInterval is how long a command relies on a gateway's list of the protected prefixes.
	refreshInterval = 10 * time.Second
	// lockTimeout bounds the wait for another command that changes the contexts.
	lockTimeout = 5 * time.Second
)

// ErrNotSent is the cause in a refusal of [ProtectionCache.BeforeValue].
var ErrNotSent = errors.New("the value was not sent")

// ProtectionCache gives one client what the user's contexts know about its cluster, and saves what the client learns.
// Its methods are hooks for [client.Config].
type ProtectionCache struct {
	File contexts.File
	Addr contexts.Addrs
	Note func(format string, args ...any)

	QueriesGateway bool   // query a gateway for the prefixes before the first value, at the cost of one request
	Fingerprint    string // of the client
	PinnedBy       string // the context that has this fingerprint, or ""

	mu          sync.Mutex
	refreshedAt time.Time
	prefixes    dsv.Protected
	reported    string // the last fingerprint that was reported to the user
	saved       string // the one that the context has saved in place of Fingerprint
}

// BeforeValue refuses a namespace that is known to be protected.
func (m *ProtectionCache) BeforeValue(ctx context.Context, c *client.Client, ns dsv.Namespace) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.refreshedAt) >= refreshInterval {
		if err := m.refresh(ctx, c, ns); err != nil {
			return err
		}
	}
	if !m.prefixes.Covers(ns.String()) {
		return nil
	}
	detail := fmt.Sprintf("the prefix %v is protected, and needs an end-to-end context", m.prefixes.Touching(ns.String()))
	return &dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeProtected, Detail: detail, Err: ErrNotSent}
}

// refresh reads the saved prefixes, and queries a gateway unless they already cover the namespace.
func (m *ProtectionCache) refresh(ctx context.Context, c *client.Client, ns dsv.Namespace) error {
	known, err := m.File.Protected(m.Addr)
	if err != nil && m.QueriesGateway { // A faulty file does not stop a command that uses no context.
		return err
	}
	m.prefixes = m.prefixes.With(known...)
	if m.prefixes.Covers(ns.String()) {
		return nil
	}
	if m.QueriesGateway {
		view, err := FetchProtection(ctx, c)
		if err != nil {
			return err
		}
		m.prefixes = m.prefixes.With(view.prefixes...)
		m.Learn(view.prefixes)
	}
	m.refreshedAt = time.Now()
	return nil
}

// Learn saves prefixes for the contexts of the cluster.
func (m *ProtectionCache) Learn(prefixes dsv.Protected) {
	ctx, cancel := context.WithTimeout(context.Background(), lockTimeout)
	defer cancel()
	_ = m.File.LearnProtected(ctx, m.Addr, prefixes) // If the directory is read-only, the gateway is still queried each time.
}

// Confirmed saves a newer fingerprint in its context if the members or their keys have changed. Where it cannot, it
// warns of the old one.
func (m *ProtectionCache) Confirmed(c client.Confirmation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Learn(c.Protected)
	if !c.MembersChanged || c.Fingerprint == m.reported {
		return
	}
	m.reported = c.Fingerprint
	if m.PinnedBy != "" {
		ctx, cancel := context.WithTimeout(context.Background(), lockTimeout)
		defer cancel()
		err := m.File.AdvanceFingerprint(ctx, m.PinnedBy, cmp.Or(m.saved, m.Fingerprint), c.Fingerprint)
		if err == nil {
			m.saved = c.Fingerprint
			m.Note("note: the nodes or their keys have changed, so the context %s has saved the fingerprint %s", m.PinnedBy, c.Fingerprint)
			return
		}
		m.Note("warning: the context %s cannot save the cluster's new fingerprint: %v", m.PinnedBy, err)
	}
	if warning := c.Warning(); warning != "" {
		m.Note("warning: %s", warning)
	}
}
