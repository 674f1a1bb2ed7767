package auth

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestAnEndedBindingStaysEndedWhenTheClockGoesBack(t *testing.T) {
	ending := func(id string, at int64) []Change {
		return []Change{{Type: BindingType, ID: id, Value: &Binding{Item: Item{ID: id}, Token: "t", ExpiresMicros: at}}}
	}
	stored := new(TokenSet).With(1, ending("early", 100)).With(2, ending("late", 200))
	var ends Ends
	want := func(now int64, ids string) {
		t.Helper()
		var got []string
		for _, b := range ends.InForce(func() *TokenSet { return stored }, func() int64 { return now }).Policy().temporaries().all {
			got = append(got, b.ID)
		}
		if strings.Join(got, " ") != ids {
			t.Errorf("at %d, %q are in force, want %q", now, got, ids)
		}
	}
	want(99, "late early")
	want(100, "late")
	want(50, "late")
	stored = stored.With(3, ending("new", 90))
	want(50, "late new")
	want(200, "")
	want(0, "")
}

func TestTheFormOfATemporaryBinding(t *testing.T) {
	for field, change := range map[string]func(*dsv.Binding){
		"":             func(b *dsv.Binding) { b.Reason = strings.Repeat("ä", MaxReason) },
		"reason":       func(b *dsv.Binding) { b.Reason += "\x1b[2J" },
		"ttl":          func(b *dsv.Binding) { b.TTLSeconds = seconds(MaxTemporary) + 1 },
		"audiences":    func(b *dsv.Binding) { b.Audiences = []string{"dsv"} },
		"binding":      func(b *dsv.Binding) { b.MaxTTLSeconds = 7200 },
		"claims":       func(b *dsv.Binding) { b.Claims = nil },
		"claim groups": func(b *dsv.Binding) { b.Claims["groups"] = []string{"on-*"} },
		"name_claim":   func(b *dsv.Binding) { b.NameClaim = "email" },
		"token":        func(b *dsv.Binding) { b.Token = "0123456789abcdef" },
		"role":         func(b *dsv.Binding) { b.Name = "shop:night" },
	} {
		b := dsv.Binding{
			PolicyItem: Item{Name: "night"}, Issuer: "sso", Role: "prod", Claims: map[string][]string{"groups": {"on-call"}},
			TTLSeconds: seconds(MaxTemporary), Expires: dsv.TimeOf(1), Reason: "night shift",
		}
		change(&b)
		if _, err := BindingSetting(b); (err == nil) != (field == "") || err != nil && dsv.AsError(err).Field != field {
			t.Errorf("got %v, want a fault of the field %q", err, field)
		}
	}
}
