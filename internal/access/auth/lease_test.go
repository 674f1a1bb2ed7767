package auth

import (
	"testing"
	"time"
)

func TestTheShortestTimesOfSeveralBindingsCount(t *testing.T) {
	const hour = time.Hour
	now := time.Unix(0, 0)
	endless := Lifetime{TTL: 2 * hour, Periodic: true}
	for other, want := range map[Lifetime]Lease{
		{TTL: hour}:                 {},
		{TTL: 8 * hour}:             {TTL: 2 * hour, Step: 2 * hour, HardExpiresMicros: (8 * hour).Microseconds()},
		{TTL: hour, Max: 5 * hour}:  {TTL: hour, Step: hour, HardExpiresMicros: (5 * hour).Microseconds()},
		{TTL: hour, Periodic: true}: {TTL: hour, Step: hour, HardExpiresMicros: never, Periodic: true},
	} {
		life := Terms{Bindings: []*Binding{{Lifetime: endless}, {Lifetime: other}}}.Lifetime()
		if _, lease := life.ForPass(now); lease != want || !life.AllowsLease(lease, now) {
			t.Errorf("with %+v, the lease is %+v, want %+v", other, lease, want)
		}
		longerStep, laterExpiry := want, want
		longerStep.Step += time.Second
		laterExpiry.HardExpiresMicros = never
		if life.AllowsLease(longerStep, now) || life.AllowsLease(laterExpiry, now) != want.NeverExpires() {
			t.Errorf("with %+v, endorsers admit more than %+v", other, want)
		}
	}
}

func FuzzParseRenewal(f *testing.F) {
	lease := Lease{TTL: time.Second, Step: time.Second, HardExpiresMicros: 9}
	chain := NewChain(Chain{Static: NewToken().ID, Links: []Link{{ExpiresMicros: 5, Lease: lease}, {ExpiresMicros: 5}}})
	for generation := range 4 {
		for _, expiry := range []int64{5, 6, 10} {
			f.Add(Renewal{Generation: generation, ExpiresMicros: expiry, Endorsements: make([]Endorsement, 2)}.Bytes())
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := chain.ParseRenewal(b)
		if err == nil && (string(r.Bytes()) != string(b) || r.Generation != 1 || r.ExpiresMicros <= 5 || r.ExpiresMicros > 9) {
			t.Errorf("%x is read as %+v", b, r)
		}
	})
}
