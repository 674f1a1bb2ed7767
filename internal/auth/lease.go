package auth

import (
	"cmp"
	"math"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"
)

// RenewalLevel is the level of records from which tokens can be renewed, and passes survive a binding that widens.
const RenewalLevel = 6

const (
	// DefaultChildMax is how long renewals extend a child that is neither periodic nor given a maximum.
	DefaultChildMax = 32 * 24 * time.Hour
	// longestMax bounds the maximum of a binding or a child.
	longestMax = 10 * 365 * 24 * time.Hour

	// never is the hard end, and the longest life, of a periodic token without a maximum.
	never = math.MaxInt64

	// leaseBit marks an end that a Lease follows. Nodes of earlier releases take the lease for other fields, so that
	// no signature fits.
	leaseBit = 1 << 62
)

// Lifetime says how long the tokens of a binding, or a child, may last.
type Lifetime struct {
	TTL      time.Duration // until the first end, and from a renewal that asks for no other time
	Max      time.Duration // until the hard end; 0 means TTL, or no hard end if Periodic is set
	Periodic bool          // Each renewal gives TTL, whatever it asks for.
}

// longest returns how long a token lasts that is always renewed in time.
func (l Lifetime) longest() time.Duration {
	if l.Periodic {
		return cmp.Or(l.Max, never)
	}
	return cmp.Or(l.Max, l.TTL)
}

func (l Lifetime) hardEnd(now time.Time) int64 {
	if l.longest() == never {
		return never
	}
	return now.Add(min(l.longest(), longestMax)).UnixMicro()
}

// OfPass returns the first end and the lease of a pass that is made now.
func (l Lifetime) OfPass(now time.Time) (endMicros int64, _ Lease) {
	endMicros = now.Add(l.TTL).UnixMicro()
	if l.longest() <= l.TTL {
		return endMicros, Lease{}
	}
	return endMicros, Lease{TTL: l.TTL, Step: l.TTL, HardEndMicros: l.hardEnd(now), Periodic: l.Periodic}
}

// OfChild returns the first end and the lease of a renewable child that is made now. parentMicros is the hard end of
// its parent, or 0 if that has none. The TTL must be 1s to MaxTTL.
func (l Lifetime) OfChild(now time.Time, parentMicros int64) (endMicros int64, _ Lease) {
	lease := Lease{
		Step:          l.TTL,
		HardEndMicros: min(l.hardEnd(now), cmp.Or(parentMicros, never)),
		Periodic:      l.Periodic,
	}
	if !l.Periodic {
		lease.Step = max(l.TTL, DefaultTTL)
	}
	endMicros = min(now.Add(l.TTL).UnixMicro(), lease.HardEndMicros)
	lease.TTL = max(time.Second, time.UnixMicro(endMicros).Sub(now).Round(time.Second))
	return endMicros, lease
}

// Admits reports whether a pass that is made no later than at a time may have a lease.
func (l Lifetime) Admits(lease Lease, latest time.Time) bool {
	_, most := l.OfPass(latest)
	return lease.Step <= most.Step && lease.HardEndMicros <= most.HardEndMicros
}

// Lease is the signed part of a token that lets renewals move its end. The zero Lease stands for a fixed end.
type Lease struct {
	TTL           time.Duration // what a renewal gives that asks for no other time, in whole seconds
	Step          time.Duration // how far ahead a renewal can put the end, in whole seconds
	HardEndMicros int64         // No renewal reaches beyond it.
	Periodic      bool
}

// Renewable reports whether l is not the zero Lease.
func (l Lease) Renewable() bool { return l != Lease{} }

// Endless reports whether renewals can go on for ever.
func (l Lease) Endless() bool { return l.HardEndMicros == never }

// NextEnd returns the end that a renewal gives now. increment is the time that it asks for, or 0.
func (l Lease) NextEnd(now time.Time, increment time.Duration) int64 {
	if increment == 0 || l.Periodic {
		increment = l.TTL
	}
	return min(now.Add(min(increment, l.Step)).UnixMicro(), l.HardEndMicros)
}

// Reach returns the latest end that a renewal can have which is endorsed at a time.
func (l Lease) Reach(at time.Time) int64 { return min(at.Add(l.Step).UnixMicro(), l.HardEndMicros) }

// writeEnd writes a token's first end, which may have other marks, and then the lease unless that is zero.
func (l Lease) writeEnd(b *cryptobyte.Builder, end uint64) {
	if !l.Renewable() {
		b.AddUint64(end)
		return
	}
	b.AddUint64(end | leaseBit)
	b.AddUint32(uint32(seconds(l.TTL)))
	b.AddUint32(uint32(seconds(l.Step)))
	b.AddUint64(uint64(l.HardEndMicros))
	var periodic uint8
	if l.Periodic {
		periodic = 1
	}
	b.AddUint8(periodic)
}

// readEnd accepts what writeEnd writes for a lease within the limits.
func (l *Lease) readEnd(s *cryptobyte.String, end *uint64) bool {
	if !s.ReadUint64(end) {
		return false
	}
	if *end&leaseBit == 0 {
		return true
	}
	*end &^= leaseBit
	var ttl, step uint32
	var periodic uint8
	whole := s.ReadUint32(&ttl) && s.ReadUint32(&step) && readEnd(s, &l.HardEndMicros) && s.ReadUint8(&periodic)
	l.TTL = time.Duration(ttl) * time.Second
	l.Step = time.Duration(step) * time.Second
	l.Periodic = periodic == 1
	inOrder := 0 < l.TTL && l.TTL <= l.Step && l.Step <= MaxTTL
	return whole && inOrder && periodic <= 1
}

// startsWith reports whether a token with the lease can have a first end.
func (l Lease) startsWith(endMicros int64) bool {
	return endMicros > 0 && (!l.Renewable() || endMicros <= l.HardEndMicros)
}

// hardEnd returns the end that no renewal moves.
func (l Link) hardEnd() int64 { return max(l.EndMicros, l.Lease.HardEndMicros) }

// Lease returns the lease of the token itself. A nil Chain has none.
func (c *Chain) Lease() Lease {
	if c == nil {
		return Lease{}
	}
	return c.last().Lease
}

// HardEndMicros returns the first microsecond in which the token no longer counts, however it is renewed.
func (c *Chain) HardEndMicros() int64 { return c.last().hardEnd() }

// HasLease reports whether the token or one of its ancestors is renewable.
func (c *Chain) HasLease() bool {
	return c.At(0).Lease.Renewable() || slices.ContainsFunc(c.Links, func(l Link) bool { return l.Lease.Renewable() })
}
