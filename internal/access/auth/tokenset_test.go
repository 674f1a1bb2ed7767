package auth

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

func ns(t testing.TB, s string) dsv.Namespace {
	t.Helper()
	n, err := dsv.ParseNamespace(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func key(t testing.TB, s string) dsv.Key {
	t.Helper()
	k, err := dsv.ParseKey(s)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func signer(t Token) *Signer { return NewSigner("test", t) }

// grant makes a token and what it may do.
func grant(t testing.TB, verbs Verb, prefixes ...string) (Token, Grant) {
	t.Helper()
	tok := NewToken()
	g := Grant{ID: tok.ID, Name: "ci", Key: tok.Public(), Verbs: verbs, CreatedMicros: 1, CreatedBy: "token:root"}
	for _, s := range prefixes {
		p, err := ParsePrefix(s)
		if err != nil {
			t.Fatal(err)
		}
		g.Prefixes = append(g.Prefixes, p)
	}
	return tok, g
}

func login(t testing.TB, tok Token, g Grant) *Caller {
	t.Helper()
	c, err := NewTokenSet(7, []Grant{g}).Authenticate(signer(tok), 100)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestAuthenticateGivesOneAnswerToAllWhoFail(t *testing.T) {
	tok, g := grant(t, Read, "")
	g.ExpiresMicros = 1000
	b := NewTokenSet(7, []Grant{g})

	c, err := b.Authenticate(signer(tok), 999)
	if err != nil {
		t.Fatal(err)
	}
	if c.ID != "token:"+tok.ID || c.Revision != 7 {
		t.Fatalf("caller %+v", c)
	}

	outsider := NewToken()
	wrong := Token{ID: tok.ID, Secret: outsider.Secret}
	var texts []string
	for name, try := range map[string]func() (*Caller, error){
		"unknown id":   func() (*Caller, error) { return b.Authenticate(signer(outsider), 1) },
		"wrong secret": func() (*Caller, error) { return b.Authenticate(signer(wrong), 1) },
		"expired":      func() (*Caller, error) { return b.Authenticate(signer(tok), 1000) },
		"zero token":   func() (*Caller, error) { return b.Authenticate(signer(Token{}), 1) },
		"no secret":    func() (*Caller, error) { return b.Authenticate(signer(Token{ID: tok.ID}), 1) },
		"zero book":    func() (*Caller, error) { return new(TokenSet).Authenticate(signer(tok), 1) },
		"malformed":    func() (*Caller, error) { _, err := ParseToken([]byte("x")); return nil, err },
	} {
		c, err := try()
		if c != nil || err == nil || dsv.KindOf(err) != dsv.KindUnauthenticated {
			t.Fatalf("%s: %v %v", name, c, err)
		}
		texts = append(texts, fmt.Sprintf("%+v", *dsv.AsError(err)))
	}
	for _, s := range texts {
		if s != texts[0] {
			t.Fatalf("answers differ: %s and %s", s, texts[0])
		}
	}
}

func TestPrefixesCountInWholeSegments(t *testing.T) {
	tests := []struct {
		prefix, ns string
		want       bool
	}{
		{"team-a", "team-a", true},
		{"team-a", "team-a/x", true},
		{"team-a", "team-a/x/y", true},
		{"team-a", "team-ab", false},
		{"team-a", "team-a.x", false},
		{"team-a", "team", false},
		{"team-a/x", "team-a", false},
		{"team-a/x", "team-a/xy", false},
		{"team-a/x", "team-a/x", true},
		{"", "anything/at/all", true},
		{"x", "team-a/x", false},
	}
	for _, tt := range tests {
		tok, g := grant(t, Read, tt.prefix)
		err := login(t, tok, g).Allow(Read, ns(t, tt.ns), key(t, "K"))
		if (err == nil) != tt.want {
			t.Errorf("prefix %q on %q: %v", tt.prefix, tt.ns, err)
		}
	}
	for _, s := range []string{"/", "a/", "/a", "a//b", "..", "a/../b", "a*", strings.Repeat("a/", dsv.MaxDepth) + "a"} {
		if _, err := ParsePrefix(s); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("prefix %q: %v", s, err)
		}
	}
	if (Prefix{}).Covers(ns(t, "a")) {
		t.Error("the zero prefix covers something")
	}
}

// Every pair of a granted verb and an asked verb, against the obvious rule.
func TestVerbsGiveOnlyThemselves(t *testing.T) {
	n, k := ns(t, "a"), key(t, "K")
	for i := range verbNames {
		tok, g := grant(t, 1<<i, "")
		if g.Verbs == Manage {
			tok, g = grant(t, Manage, "a")
		}
		if Verb(1 << i).SignsOnly() {
			if _, err := NewTokenSet(7, []Grant{g}).Authenticate(signer(tok), 1); dsv.CodeOf(err) != dsv.CodeAdministration || !strings.Contains(err.Error(), tok.ID) {
				t.Errorf("an administrator's token is shown: %v", err)
			}
			continue
		}
		c := login(t, tok, g)
		for j := range verbNames {
			v := Verb(1) << j
			want := i == j && v != Admin
			if got := c.Allow(v, n, k) == nil; got != want {
				t.Errorf("with %v, %v: %v", g.Verbs, v, got)
			}
			if got := c.AllowNamespace(v, n) == nil; got != want {
				t.Errorf("with %v, %v on the namespace: %v", g.Verbs, v, got)
			}
		}
		if got, want := c.AllowObserve() == nil, Verb(1)<<i == Observe; got != want {
			t.Errorf("with %v, observe: %v", g.Verbs, got)
		}

	}
	tok, g := grant(t, AllVerbs, "")
	c := login(t, tok, g)
	if err := c.Allow(Read|Update, n, k); err != nil {
		t.Error(err)
	}
	for _, v := range []Verb{0, Admin, Read | Admin, Admin << 1, Read | Admin<<1} {
		if c.Allow(v, n, k) == nil {
			t.Errorf("verb set %b allowed", v)
		}
	}
	if c.Allow(Read, dsv.Namespace{}, k) == nil || c.Allow(Read, n, dsv.Key{}) == nil {
		t.Error("a zero name is allowed")
	}
}

func TestAdminStandsAlone(t *testing.T) {
	for _, g := range []Grant{second2(grant(t, Admin|Read, "")), second2(grant(t, Admin, "a"))} {
		if g.Validate() == nil || NewTokenSet(1, []Grant{g}).Len() != 0 {
			t.Errorf("%v under %v is valid", g.Verbs, g.Prefixes)
		}
	}
}

func second2(_ Token, g Grant) Grant { return g }

func TestZeroValuesDeny(t *testing.T) {
	n, k := ns(t, "a"), key(t, "K")
	for _, c := range []*Caller{nil, {}, {Rights: []RuleSet{{}}}, {Rights: []RuleSet{NewRuleSet(Rule{Verbs: AllVerbs}, Rule{Pattern: Prefix{all: true}.Pattern()})}}} {
		for _, err := range []error{c.Allow(Read, n, k), c.AllowNamespace(List, n)} {
			if dsv.KindOf(err) != dsv.KindDenied || err == nil || err.Error() != ErrDenied.Error() {
				t.Errorf("%+v: %v", c, err)
			}
		}
	}
}

func TestBookIsASnapshot(t *testing.T) {
	tok, g := grant(t, Read, "a")
	grants := []Grant{g}
	b := NewTokenSet(1, grants)
	grants[0].Prefixes[0], _ = ParsePrefix("")
	grants[0].Verbs = AllVerbs
	c, err := b.Authenticate(signer(tok), 0)
	if err != nil {
		t.Fatal(err)
	}
	if c.Allow(Read, ns(t, "b"), key(t, "K")) == nil || c.Allow(Update, ns(t, "a"), key(t, "K")) == nil {
		t.Fatal("a change of the caller's slice reached the book")
	}
	// A later faulty grant of the same id takes the earlier away.
	bad := g
	bad.Verbs = 0
	if _, err := NewTokenSet(1, []Grant{g, bad}).Authenticate(signer(tok), 0); err == nil {
		t.Fatal("a replaced grant still counts")
	}
}

func TestIssue(t *testing.T) {
	tok := NewToken()
	s, err := Issue(tok, TokenRequest{Name: "ci", Verbs: []string{"read", "watch"}, Prefixes: []string{"", "a/b"}, TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	m := new(metapb.Token)
	if err := proto.Unmarshal(s.Value, m); err != nil {
		t.Fatal(err)
	}
	g, err := FromProto(m)
	if err != nil || g.ID != tok.ID || g.Name != "ci" || g.Verbs != Read|Watch || len(g.Prefixes) != 2 || m.LifeUs != time.Hour.Microseconds() {
		t.Fatalf("%+v, %v", g, err)
	}
	if _, err := NewTokenSet(1, []Grant{g}).Authenticate(signer(tok), 1); err != nil {
		t.Error(err)
	}
	for field, r := range map[string]TokenRequest{
		"name": {Verbs: []string{"read"}, Prefixes: []string{""}}, "prefixes": {Name: "n", Verbs: []string{"read"}}, "verbs": {Name: "n", Prefixes: []string{""}},
		"life": {Name: "n", Verbs: []string{"read"}, Prefixes: []string{""}, TTL: time.Millisecond},
	} {
		if _, err := Issue(tok, r); dsv.KindOf(err) != dsv.KindInvalid || dsv.AsError(err).Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
	if _, err := Issue(tok, TokenRequest{Name: "n", Verbs: []string{"admin", "read"}, Prefixes: []string{""}}); err == nil || !strings.Contains(err.Error(), "second token") {
		t.Errorf("admin and read: %v", err)
	}
}

func TestFromProtoReportsEveryFault(t *testing.T) {
	m := &metapb.Token{Id: "x", Key: []byte{1}, Name: "a\nb", Prefixes: []string{"a/", "ok", "b*"},
		Verbs: []string{"read", "fly", "swim"}, ExpiresUs: -1, CreatedUs: -2, CreatedBy: strings.Repeat("x", 129)}
	_, err := FromProto(m)
	e := dsv.AsError(err)
	if e == nil || e.Kind != dsv.KindInvalid {
		t.Fatal(err)
	}
	for _, want := range []string{"id ", "key ", "name ", "created_by ", "empty segment", "makes a pattern", "fly", "swim", "expires_us", "created_us"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not reported in %v", want, err)
		}
	}
	if _, err := FromProto(nil); err == nil {
		t.Error("a nil setting is a grant")
	}
	_, err = ParseVerbs([]string{"read", "READ", "", strings.Repeat("z", 999)})
	if e := dsv.AsError(err); len(e.Faults) != 3 || len(e.Error()) > 400 {
		t.Errorf("%v", err)
	}
	if !errors.Is(err, &dsv.Error{Kind: dsv.KindInvalid}) {
		t.Error("not invalid")
	}
}

// BenchmarkDecide measures a decision at 1,000 grants, with the longest list of prefixes.
func BenchmarkDecide(b *testing.B) {
	book, tok := thousand(b)
	caller := signer(tok)
	n, k := ns(b, "team-63/x"), key(b, "K")
	b.ReportAllocs()
	for b.Loop() {
		c, _ := book.Authenticate(caller, 1)
		if c.Allow(Read, n, k) != nil {
			b.Fatal("denied")
		}
	}
}

func thousand(t testing.TB) (*TokenSet, Token) {
	var prefixes []string
	for i := range MaxPrefixes {
		prefixes = append(prefixes, fmt.Sprintf("team-%d", i))
	}
	var grants []Grant
	var tok Token
	for range 1000 {
		var g Grant
		tok, g = grant(t, Read|List, prefixes...)
		grants = append(grants, g)
	}
	return NewTokenSet(1, grants), tok
}

// A holder can show the statement that it was sent to any other store. It counts there no
// more than a statement of somebody else, or one for another cluster.
func TestStatementCountsAtOneStore(t *testing.T) {
	tok, g := grant(t, Read, "")
	other, h := grant(t, Read, "")
	g.ExpiresMicros = 1000
	here, there := dsv.StoreID{1}, dsv.StoreID{2}
	statement := signer(tok).Statement(here)
	for range 2 { // also once the book remembers it
		b := NewTokenSet(7, []Grant{g, h})
		for range 2 {
			if c, err := b.AuthenticateStatement("test", tok.ID, statement, 999, here); err != nil || c.ID != "token:"+tok.ID || c.Revision != 7 {
				t.Fatalf("%+v, %v", c, err)
			}
		}
		for name, err := range map[string]error{
			"another store":   second(b.AuthenticateStatement("test", tok.ID, signer(tok).Statement(there), 1, here)),
			"another token":   second(b.AuthenticateStatement("test", other.ID, statement, 1, here)),
			"another cluster": second(b.AuthenticateStatement("test", tok.ID, NewSigner("else", tok).Statement(here), 1, here)),
			"unknown":         second(b.AuthenticateStatement("test", "0123456789abcdef", statement, 1, here)),
			"expired":         second(b.AuthenticateStatement("test", tok.ID, statement, 1000, here)),
			"none":            second(b.AuthenticateStatement("test", tok.ID, nil, 1, here)),
		} {
			if err == nil || (dsv.KindOf(err) == dsv.KindUnauthenticated) != (name == "unknown" || name == "expired") { // else the asking node may lag
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if _, err := NewTokenSet(8, []Grant{g}).AuthenticateStatement("test", tok.ID, statement, 1, there); err == nil {
		t.Error("a statement counts at another store")
	}
}

func second(_ *Caller, err error) error { return err }

// Nodes of level 4 do not know the verb, and count such a token as void.
func TestBackupNeedsItsLevel(t *testing.T) {
	if _, g := grant(t, Backup, ""); g.SupportedAt(4) || !g.SupportedAt(5) {
		t.Error("the verb backup does not begin with level 5")
	}
}

func TestEachAuthenticationHasItsOwnCaller(t *testing.T) {
	var tokens []Token
	var grants []Grant
	for i := range 257 { // So two of them share a bucket.
		tok, g := grant(t, Read, fmt.Sprint("app", i))
		tokens = append(tokens, tok)
		grants = append(grants, g)
	}
	set := NewTokenSet(7, grants)
	for i, tok := range tokens {
		s := signer(tok)
		for range 2 {
			c, err := set.Authenticate(s, 100)
			if err != nil || c.ID != "token:"+tok.ID || c.ExpiresMicros != 0 || c.AllowNamespace(Read, ns(t, fmt.Sprint("app", i))) != nil {
				t.Fatalf("token %d is %+v, %v", i, c, err)
			}
			c.ExpiresMicros = 1
			c.Rights = nil
		}
	}
}
