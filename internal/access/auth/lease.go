package auth

import (
	"cmp"
	"math"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"
)

const (
	// DefaultChildMax is how long renewals extend a child that is neither periodic nor given a maximum.
	DefaultChildMax = 32 * 24 * time.Hour
	// longestMax bounds the maximum of a binding or a child.
	longestMax = 10 * 365 * 24 * time.Hour

	// never is the hard expiry, and the longest lifetime, of a periodic token without a maximum.
	never = math.MaxInt64

	// leaseBit is set in an encoded expiry that is followed by a Lease. Nodes of earlier releases misread the lease as
	// other fields, so no signature verifies.
	leaseBit = 1 << 62
)

// Lifetime says how long the tokens of a binding, or a child, may last.
type Lifetime struct {
	TTL      time.Duration // until the initial expiry; also the default extension of a renewal
	Max      time.Duration // until the hard expiry; 0 means TTL, or no hard expiry if Periodic is set
	Periodic bool          // Each renewal gives TTL, whatever it asks for.
}

// longest returns how long a token lasts if it is always renewed in time.
func (l Lifetime) longest() time.Duration {
	if l.Periodic {
		return cmp.Or(l.Max, never)
	}
	return cmp.Or(l.Max, l.TTL)
}

func (l Lifetime) hardExpiry(now time.Time) int64 {
	if l.longest() == never {
		return never
	}
	return now.Add(min(l.longest(), longestMax)).UnixMicro()
}

// ForPass returns the initial expiry and the lease of a pass that is made now.
func (l Lifetime) ForPass(now time.Time) (expiresMicros int64, _ Lease) {
	expiresMicros = now.Add(l.TTL).UnixMicro()
	if l.longest() <= l.TTL {
		return expiresMicros, Lease{}
	}
	return expiresMicros, Lease{TTL: l.TTL, Step: l.TTL, HardExpiresMicros: l.hardExpiry(now), Periodic: l.Periodic}
}

// ForChild returns the initial expiry and the lease of a renewable child that is made now. parentExpiry is the hard
// expiry of its parent in microseconds, or 0 if it has none. The TTL must be 1s to MaxTTL.
func (l Lifetime) ForChild(now time.Time, parentExpiry int64) (expiresMicros int64, _ Lease) {
	lease := Lease{
		Step:              l.TTL,
		HardExpiresMicros: min(l.hardExpiry(now), cmp.Or(parentExpiry, never)),
		Periodic:          l.Periodic,
	}
	if !l.Periodic {
		lease.Step = max(l.TTL, DefaultTTL)
	}
	expiresMicros = min(now.Add(l.TTL).UnixMicro(), lease.HardExpiresMicros)
	lease.TTL = max(time.Second, time.UnixMicro(expiresMicros).Sub(now).Round(time.Second))
	return expiresMicros, lease
}

// AllowsLease reports whether a pass that was made no later than latest may have the lease.
func (l Lifetime) AllowsLease(lease Lease, latest time.Time) bool {
	_, limit := l.ForPass(latest)
	return lease.Step <= limit.Step && lease.HardExpiresMicros <= limit.HardExpiresMicros
}

// Lease is the signed part of a token that lets renewals extend its expiry. The zero Lease means a fixed expiry.
type Lease struct {
	TTL               time.Duration // the default extension of a renewal, in whole seconds
	Step              time.Duration // how far ahead a renewal can put the expiry, in whole seconds
	HardExpiresMicros int64         // No renewal extends the token beyond it.
	Periodic          bool
}

// Renewable reports whether l is not the zero Lease.
func (l Lease) Renewable() bool { return l != Lease{} }

// NeverExpires reports whether renewals can go on for ever.
func (l Lease) NeverExpires() bool { return l.HardExpiresMicros == never }

// NextExpiry returns the expiry that a renewal gives now. increment is the requested extension, or 0 for the default.
func (l Lease) NextExpiry(now time.Time, increment time.Duration) int64 {
	if increment == 0 || l.Periodic {
		increment = l.TTL
	}
	return min(now.Add(min(increment, l.Step)).UnixMicro(), l.HardExpiresMicros)
}

// LatestExpiry returns the latest expiry that a renewal endorsed at the given time can have.
func (l Lease) LatestExpiry(at time.Time) int64 {
	return min(at.Add(l.Step).UnixMicro(), l.HardExpiresMicros)
}

// writeExpiry writes a token's initial expiry, in which other flag bits may be set, and then the lease unless that is zero.
func (l Lease) writeExpiry(b *cryptobyte.Builder, expiry uint64) {
	if !l.Renewable() {
		b.AddUint64(expiry)
		return
	}
	b.AddUint64(expiry | leaseBit)
	b.AddUint32(uint32(seconds(l.TTL)))
	b.AddUint32(uint32(seconds(l.Step)))
	b.AddUint64(uint64(l.HardExpiresMicros))
	var periodic uint8
	if l.Periodic {
		periodic = 1
	}
	b.AddUint8(periodic)
}

// readExpiry reads what writeExpiry writes, and refuses a lease outside the limits.
func (l *Lease) readExpiry(s *cryptobyte.String, expiry *uint64) bool {
	if !s.ReadUint64(expiry) {
		return false
	}
	if *expiry&leaseBit == 0 {
		return true
	}
	*expiry &^= leaseBit
	var ttl, step uint32
	var periodic uint8
	ok := s.ReadUint32(&ttl) && s.ReadUint32(&step) && readExpiry(s, &l.HardExpiresMicros) && s.ReadUint8(&periodic)
	l.TTL = time.Duration(ttl) * time.Second
	l.Step = time.Duration(step) * time.Second
	l.Periodic = periodic == 1
	inOrder := 0 < l.TTL && l.TTL <= l.Step && l.Step <= MaxTTL
	return ok && inOrder && periodic <= 1
}

// allowsInitialExpiry reports whether a token with this lease can have the given initial expiry.
func (l Lease) allowsInitialExpiry(expiresMicros int64) bool {
	return expiresMicros > 0 && (!l.Renewable() || expiresMicros <= l.HardExpiresMicros)
}

// hardExpiry returns the expiry that no renewal extends.
func (l Link) hardExpiry() int64 { return max(l.ExpiresMicros, l.Lease.HardExpiresMicros) }

// Lease returns the lease of the token itself. A nil Chain has none.
func (c *Chain) Lease() Lease {
	if c == nil {
		return Lease{}
	}
	return c.last().Lease
}

// HardExpiresMicros returns the first microsecond at which the token is expired, however often it is renewed.
func (c *Chain) HardExpiresMicros() int64 { return c.last().hardExpiry() }

// HasLease reports whether the token or one of its ancestors is renewable.
func (c *Chain) HasLease() bool {
	return c.At(0).Lease.Renewable() || slices.ContainsFunc(c.Links, func(l Link) bool { return l.Lease.Renewable() })
}
