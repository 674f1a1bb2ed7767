package review_test

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

func day(n int) time.Time { return time.Date(2027, 1, n, 0, 0, 0, 0, time.UTC) }

// log builds a history. Each change is made by the author "dayN".
type log struct {
	control.History
	rows       map[string][]byte
	generation int64
}

func newLog() *log {
	l := &log{rows: map[string][]byte{}}
	l.set(1, control.ConfigType, "", &metapb.ConfigDocument{Level: 9})
	return l
}

func (l *log) set(on int, kind, id string, item proto.Message) {
	after := crypt.Must(proto.Marshal(item))
	l.Changes = append(l.Changes, &metapb.AccessChange{
		Offset: l.generation*dsv.LogPlaces + int64(len(l.Changes)), AtUs: day(on).UnixMicro(),
		Type: kind, Item: id, By: fmt.Sprint("day", on), Before: l.rows[kind+id], After: after,
	})
	l.rows[kind+id] = after
}

func (l *log) role(on int, id string, prefixes ...string) {
	role := new(metapb.Role)
	for _, prefix := range prefixes {
		role.Rules = append(role.Rules, &metapb.Role_Rule{Prefix: prefix, Verbs: []string{"read"}})
	}
	l.set(on, auth.RoleType, id, &metapb.PolicyItem{Id: id, Name: "r", Body: &metapb.PolicyItem_Role{Role: role}})
}

func (l *log) token(on int, name, roleID string, expires int) {
	token := &metapb.Token{Id: name, Name: name, Role: "r", RoleId: roleID, Key: make([]byte, 32)}
	if expires != 0 {
		token.ExpiresUs = day(expires).UnixMicro()
	}
	l.set(on, auth.TokenType, name, token)
}

type environments = map[dsv.Namespace]*metapb.Inheritance

func (l *log) review(q dsv.ReviewQuery, layers environments) *review.Review {
	return crypt.Must(review.New(q, l.History, layers, day(30)))
}

func expect(t *testing.T, r *review.Review, want ...string) {
	t.Helper()
	var got []string
	for _, h := range r.Result().Rights {
		got = append(got, strings.TrimSpace(fmt.Sprint(h.Name, " ", h.Rule, " ", h.GrantedBy, " ", h.EndedBy)))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPeriods(t *testing.T) {
	l := newLog()
	l.role(2, "1", "shop/dev")
	l.token(3, "lasting", "1", 0)
	l.token(3, "expiring", "1", 6)
	l.token(3, "revoked", "1", 20)
	l.role(4, "1", "shop/dev", "shop/prod")
	l.role(5, "1", "shop/prod", "shop except shop/prod")
	l.set(7, auth.TokenType, "revoked", nil)
	l.role(8, "1", "shop/dev")
	l.role(9, "1", "shop/prod")
	l.set(10, auth.RoleType, "1", nil)
	l.role(11, "2", "shop/prod")
	l.token(12, "late", "2", 0)
	l.set(13, control.ConfigType, "", &metapb.ConfigDocument{Protected: []string{"shop"}})

	expect(t, l.review(dsv.ReviewQuery{Target: "*/prod"}, nil),
		"expiring shop/prod day4 expiry", "lasting shop/prod day4 day8", "lasting shop/prod day9 day10",
		"late shop/prod day12 day13", "revoked shop/prod day4 day7")
	at := dsv.ReviewQuery{Target: "shop/prod:K", Since: day(7), Until: day(7).Add(time.Microsecond)}
	expect(t, l.review(at, nil), "lasting shop/prod day4 day8")
	expect(t, l.review(dsv.ReviewQuery{Verbs: []string{"update"}}, nil))
}

func TestAUseCountsThatANodeDatesJustOutsideOfItsTokensLife(t *testing.T) {
	l := newLog()
	l.role(2, "1", "shop/dev")
	l.token(3, "job", "1", 0)
	l.role(4, "1", "shop/prod")
	l.set(5, auth.TokenType, "job", nil)
	_, rights := l.review(dsv.ReviewQuery{Target: "shop"}, nil).Question(true)
	if len(rights) != 2 {
		t.Fatalf("the rights are %v", rights)
	}
	dev, prod := rights[0].Period, rights[1].Period
	if dev.From >= day(3).UnixMicro() || dev.Until != day(4).UnixMicro() || prod.From != dev.Until || prod.Until <= day(5).UnixMicro() {
		t.Errorf("the periods are %v and %v", dev, prod)
	}
}

func TestLayerCountsWhileItIsInherited(t *testing.T) {
	l := newLog()
	l.role(2, "1", "shop/base")
	l.token(3, "dev", "1", 0)
	inherits := func(on int, layers ...string) *metapb.InheritsChange {
		return &metapb.InheritsChange{To: &metapb.Inherits{Layers: layers}, Made: &metapb.Stamp{By: fmt.Sprint("day", on), AtUs: day(on).UnixMicro()}}
	}
	changes := []*metapb.InheritsChange{inherits(5, "shop/base"), inherits(6, "x", "shop/base"), inherits(7), inherits(9, "shop/base")}
	layers := environments{crypt.Must(dsv.ParseNamespace("shop/prod")): {Changes: changes, Trimmed: true}}
	r := l.review(dsv.ReviewQuery{Target: "*/prod"}, layers)
	expect(t, r, "dev shop/base day5 day7", "dev shop/base day9")
	if r.Result().Complete {
		t.Error("the trimmed lists make no gap")
	}
	expect(t, l.review(dsv.ReviewQuery{Target: "*/staging"}, layers))
}

func TestGaps(t *testing.T) {
	l := newLog()
	l.Changes[0].AtUs = day(5).UnixMicro()
	l.Initial = []*metapb.AccessChange{{Type: control.ConfigType, After: crypt.Must(proto.Marshal(&metapb.ConfigDocument{Level: 8}))}}
	l.role(10, "1", "shop")
	l.generation++
	l.set(15, auth.RoleType, "1", nil)
	l.set(15, control.ConfigType, "", &metapb.ConfigDocument{Generation: 1, Salt: control.RestoreSalt([]byte("id"))})
	for _, c := range []struct {
		since, until int
		complete     bool
	}{{4, 6, false}, {5, 10, true}, {11, 12, false}, {15, 30, true}} {
		if r := l.review(dsv.ReviewQuery{Since: day(c.since), Until: day(c.until)}, nil).Result(); r.Complete != c.complete {
			t.Errorf("%+v has the gaps %v", c, r.Gaps)
		}
	}
}

func TestNoUseInAGapIsUnknown(t *testing.T) {
	l := newLog()
	l.role(2, "1", "shop")
	l.token(3, "a", "1", 5)
	l.token(3, "b", "1", 0)
	r := l.review(dsv.ReviewQuery{}, nil)
	r.AddUsers(make([][]dsv.RightUser, 2), dsv.AuditCoverage{Gaps: []dsv.AuditGap{{From: dsv.Time{Time: day(6)}}}}, true)
	r.AddWitnesses([]dsv.NodeID{"n1"}, []dsv.NodeID{"n2", "n3"}, 2)
	got := r.Result()
	if got.Rights[0].Used != dsv.UsedNo || got.Rights[1].Used != dsv.UsedUnknown || got.Complete || got.Verified {
		t.Errorf("got %+v", got)
	}
}

func TestSumShowsWhatANodeLeavesOut(t *testing.T) {
	l := newLog()
	l.role(2, "1", "shop")
	l.token(3, "a", "1", 0)
	agrees := func(claimed []*metapb.AccessChange, until int) bool {
		count, at := uint64(len(claimed)), day(until).UnixMicro()
		return bytes.Equal(control.History{Changes: claimed}.Sum(count, at), l.Sum(count, at))
	}
	if !agrees(l.Changes[:2], 3) || agrees(l.Changes[:2], 4) || agrees(slices.Delete(slices.Clone(l.Changes), 1, 2), 1) {
		t.Error("only a history that lacks nothing before the question may agree")
	}
}

func TestOnlyAGoodReviewReadsAsOne(t *testing.T) {
	for _, r := range []dsv.AccessReview{{}, {Complete: true}, {Verified: true}} {
		if verdict := review.Verdict(r); strings.Contains(verdict, "complete and verified") {
			t.Errorf("%+v is said to be %q", r, verdict)
		}
	}
}

func TestNamesStayText(t *testing.T) {
	for name, want := range map[string]string{
		"=1+1": "'=1+1", "@x": "'@x", "-2": "'-2", " =1": "' =1", "007": "'007", "1e5": "'1e5", "TRUE": "'TRUE", "mar-1": "'mar-1",
		"a;=1": "a;'=1", `a,"b"`: `a,"b"`, "José": "José", "maria": "maria",
	} {
		text := review.CSV(dsv.AccessReview{Rights: []dsv.HeldRight{{Name: name}}})
		rows := crypt.Must(csv.NewReader(bytes.NewReader(text)).ReadAll())
		if got := rows[2][slices.Index(rows[0], "name")]; got != want {
			t.Errorf("%q became %q, want %q", name, got, want)
		}
	}
}

// BenchmarkReplay has 200 tokens and 2,000 changes of their 20 roles.
func BenchmarkReplay(b *testing.B) {
	l := newLog()
	for i := range 200 {
		l.token(2, fmt.Sprint("t", i), fmt.Sprint(i%20), 0)
	}
	for i := range 2000 {
		l.role(3+i/100, fmt.Sprint(i%20), "shop/prod", fmt.Sprint("team-", i/200, "/prod"))
	}
	for b.Loop() {
		b.ReportMetric(float64(len(l.review(dsv.ReviewQuery{Target: "*/prod"}, nil).Result().Rights)), "rights")
	}
}
