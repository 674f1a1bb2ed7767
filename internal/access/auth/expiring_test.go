package auth_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
)

func TestExpiring(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1_800_000_000, 0)
	var grants []auth.Grant
	add := func(name string, age, left time.Duration) string {
		g := auth.Grant{
			ID: fmt.Sprintf("%016x", len(grants)), Name: name, Key: [32]byte{1}, Prefixes: []auth.Prefix{auth.Everything}, Verbs: auth.Read,
			CreatedMicros: now.Add(-age).UnixMicro(),
		}
		if left != 0 {
			g.ExpiresMicros = now.Add(left).UnixMicro()
		}
		grants = append(grants, g)
		return g.ID
	}
	add("eternal", 400*day, 0)
	add("expired", 90*day, -time.Second)
	add("short-lived", 23*time.Hour, time.Hour)
	add("later", 80*day, 7*day+time.Second)
	add("web", 89*day, day)
	successor := add("web", time.Hour, 90*day)
	add("db", 88*day, 2*day)
	add("db", time.Minute, time.Hour) // It ends earlier, so it is no successor.

	var got []string
	for _, token := range auth.NewTokenSet(1, grants).Expiring(now, 7*day) {
		got = append(got, token.Name+">"+token.Successor)
	}
	if want := []string{"web>" + successor, "db>"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
