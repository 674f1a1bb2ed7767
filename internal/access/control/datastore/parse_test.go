package datastore_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/store"
)

func TestConditionsAsText(t *testing.T) {
	now := time.Date(2026, 12, 15, 12, 0, 0, 0, time.UTC)
	st := open(t)
	write(t, st, func(tx store.Txn) error {
		return errors.Join(
			agents.Put(tx, agent{"a", "web-1", []string{"x", "y"}, now.UnixMicro()}),
			agents.Put(tx, agent{"b", "web-2", []string{"y"}, now.Add(12 * time.Hour).UnixMicro()}),
			agents.Put(tx, agent{"c", "it has any a=b,c", nil, 0}))
	})
	find := func(texts string) (string, error) {
		var q datastore.Query
		for text := range strings.SplitSeq(texts, "&") {
			c, err := agents.ParseCondition(text, now)
			if err != nil {
				return "", err
			}
			q.Where = append(q.Where, c)
		}
		got, err := agents.Find(snapshot(t, st), q)
		return strings.Join(lists.Map(got.Items, idOf), ""), err
	}
	for text, want := range map[string]string{
		"host=web-1": "a", "host = web-2": "b", "host=web": "", "host^=web": "ab", "host=it has any a=b,c": "c",
		"tag=y": "ab", "tag has any x, z": "a", "tag has all x,y": "a", "tag has all x,z": "", "tag=y&seen>now": "b",
		"seen<now": "", "seen<=now": "a", "seen>now": "bc", "seen>=now": "abc", "seen<now+1d": "ab", "seen>now-1s": "abc",
		"seen=never": "c", "seen<never": "ab", "seen=2026-12-15": "a", "seen>2026-12-15": "bc",
		"seen=2026-12-15T13:00:00+01:00": "a",
	} {
		if got, err := find(text); got != want || err != nil {
			t.Errorf("%s: %q, want %q: %v", text, got, want, err)
		}
	}
	for _, c := range [][2]string{
		{"", "FIELD=VALUE"},
		{"host!=a", "FIELD=VALUE"},
		{"color=red", "use host, tag, seen"},
		{"host<a", "not a time"},
		{"seen^=2026", "is a time"},
		{"seen<soon", "needs a time"},
		{"seen<now+999999999999d", "needs a time"},
		{"seen>never", "no time is after"},
		{"tag=x,y", "tag has any"},
		{"tag has all ,", "1 to 64"},
		{"tag has any " + strings.Repeat("x,", 65), "1 to 64"},
		{"host=" + strings.Repeat("x", 769), "768 bytes"},
		{strings.Repeat("tag=x&", 16) + "tag=x", "16 conditions"},
	} {
		if _, err := find(c[0]); dsv.KindOf(err) != dsv.KindInvalid || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.40s: %v, want %q", c[0], err, c[1])
		}
	}
}
