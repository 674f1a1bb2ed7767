package auth

import (
	"bytes"
	"testing"
)

// FuzzParseChain checks that a chain has only one encoding, on which the nodes' caches rely.
func FuzzParseChain(f *testing.F) {
	const id = "0123456789abcdef"
	pass := &Pass{BindingID: id, RoleID: id, Name: "name", ExpiresMicros: 1}
	several := *pass
	several.Values = []string{"shop"}
	several.Others = []Admission{{BindingID: "1123456789abcdef", Values: []string{"a", "b"}}, {BindingID: "2123456789abcdef"}}
	several.Replica = "web-0"
	link := Link{ExpiresMicros: 1}
	for _, c := range []Chain{
		{Static: id},
		{Static: id, Links: []Link{link}},
		{Static: id, Links: []Link{{ExpiresMicros: 1, Label: "token-a", Lease: Lease{TTL: MaxTTL, Step: MaxTTL, HardExpiresMicros: never}}}},
		{Static: id, Links: []Link{{ExpiresMicros: 1, Narrowing: Narrowing{Verbs: Read, RoleIDs: []string{id}}}, link}},
		{Static: id, Links: []Link{link, link, link, link}},
		{Pass: &several},
		{Pass: pass, Endorsements: make([]Endorsement, 3), Links: []Link{link}},
	} {
		encoded := []byte(NewChain(c).Encoded())
		f.Add(encoded)
		f.Add(encoded[:len(encoded)-1])
		f.Add(append(bytes.Clone(encoded), 0))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := ParseChain(b)
		if err == nil && (c.Encoded() != string(b) || len(c.Links) > MaxLinks || c.ExpiresMicros() <= 0) {
			t.Errorf("%x is read as %+v", b, c)
		}
	})
}

func TestNoCharacterOfAChildIsFree(t *testing.T) {
	parent := NewToken()
	set := NewTokenSet(1, []Grant{{ID: parent.ID, Key: parent.Public(), Prefixes: []Prefix{{all: true}}, Verbs: Read}})
	counts := func(cluster string, text []byte) bool {
		s, err := ParseSigner(cluster, text)
		return err == nil && set.VerifyLinks(cluster, "", s.Chain, 0) == nil
	}
	chain, secret, err := NewSigner("cluster", parent).Child("", Link{ExpiresMicros: 1000, Narrowing: Narrowing{Verbs: Read, RoleIDs: []string{parent.ID}}})
	if err != nil {
		t.Fatal(err)
	}
	text := chain.Text(secret, 3).Reveal()
	if !counts("cluster", text) || counts("another", text) {
		t.Fatal("the child does not count in its cluster alone")
	}
	for i := range text {
		changed := bytes.Clone(text)
		changed[i] ^= 1
		if counts("cluster", changed) || counts("cluster", text[:i]) {
			t.Errorf("character %d does not matter", i)
		}
	}
}

func TestAChildCountsUntilTheNextRestore(t *testing.T) {
	parent := NewToken()
	set := NewTokenSet(1, []Grant{{ID: parent.ID, Key: parent.Public(), Prefixes: []Prefix{{all: true}}, Verbs: Read}})
	restores := []string{"", "first", "second"}
	for _, made := range restores {
		chain, _, err := NewSigner("cluster", parent).Child(made, Link{ExpiresMicros: 1000})
		if err != nil {
			t.Fatal(err)
		}
		for _, now := range restores {
			if err := set.VerifyLinks("cluster", now, chain, 0); (err == nil) != (made == now) {
				t.Errorf("a child from the restore %q, after the restore %q: %v", made, now, err)
			}
		}
	}
}
