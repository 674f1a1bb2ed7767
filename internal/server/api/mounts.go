package api

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

// Mounts is the part of a [Coordinator] that keeps the mounts of Vault's clients. An issuer is a mount for logins.
type Mounts interface {
	AppliedMount(ns dsv.Namespace) (dsv.Mount, error)
	MountOf(ctx context.Context, s *coordinator.Session, ns dsv.Namespace) (dsv.Mount, error)
	Mounts(ctx context.Context, s *coordinator.Session, below string, how dsv.Consistency) ([]dsv.Mount, error)
	Unmounted(ctx context.Context, s *coordinator.Session, root dsv.Namespace) (string, error)
	EnableMount(ctx context.Context, s *coordinator.Session, path dsv.Namespace, change dsv.MountChange,
		m coordinator.Meta) (dsv.Mount, error)
	TuneMount(ctx context.Context, s *coordinator.Session, path dsv.Namespace, change dsv.MountChange,
		m coordinator.Meta) (dsv.Mount, error)
	DisableMount(ctx context.Context, s *coordinator.Session, path dsv.Namespace, keepSecrets bool, m coordinator.Meta) error
	HasIssuer(name string) bool
	HasBinding(issuer, name string) bool
}
