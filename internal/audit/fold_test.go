package audit

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

func TestFoldsKeepTheirKeysApart(t *testing.T) {
	path, err := dsv.ParsePath("shop", "db")
	if err != nil {
		t.Fatal(err)
	}
	keys := []foldKey{
		{},
		{Entry: Entry{Path: path}},
		{Entry: Entry{Path: path, Version: 2}},
		{Entry: Entry{Path: path, Set: dsv.ShareSet{Op: 1}}},
		{Entry: Entry{Path: path, Caller: Caller{ID: "other"}}},
		{Entry: Entry{Path: path}, summed: true},
	}
	var fs folds
	set := fs.begin(windowAt(0, Minute), nil)
	for i, key := range keys {
		hash := key.hash()
		if _, ok := fs.repeat(&key, hash, 1, 0); ok {
			t.Fatalf("key %d repeats an earlier one", i)
		}
		fs.add(set, &key, hash, &auditpb.Record{Version: key.Version}, uint64(i))
		fs.repeat(&key, hash, uint64(i+1), 0)
		fs.add(set, &key, hash, new(auditpb.Record), 99) // The first fold stays.
		if _, ok := fs.repeat(&key, hash, 1, Minute); ok {
			t.Fatalf("key %d repeats that of another minute", i)
		}
	}
	if _, ok := fs.repeat(&keys[1], keys[2].hash(), 1, 0); ok {
		t.Fatal("a key repeats another that has the same hash")
	}
	counts := fs.pending(anyWindow)
	if len(counts) != len(keys) {
		t.Fatalf("%d folds are open", len(counts))
	}
	for _, r := range counts {
		key := keys[r.Repeats]
		sameSubject := r.Key == key.Path.Key.String() && r.Version == key.Version && (r.ShareSet == nil) == key.Set.IsZero()
		if !sameSubject || r.Caller != key.Caller.ID || r.Summed != key.summed || r.Count != r.Repeats+1 {
			t.Errorf("key %d has the record %v", r.Repeats, r)
		}
	}
}
