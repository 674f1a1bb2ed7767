package extract_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

func pathOf(name string) dsv.Path {
	ns, key, _ := strings.Cut(name, ":")
	return core.Path(ns, key)
}

func namespace(ns string) extract.Selection {
	return extract.Selection{Namespace: core.Path(ns, "K").NS}
}

// gives expects a value, and findings that begin as given.
func (s *site) gives(files []string, name string, version uint64, want string, findings ...string) {
	s.t.Helper()
	got, r, err := s.set(files...).Secret(s.t.Context(), pathOf(name), version)
	if err != nil || string(got.Value.Reveal()) != want {
		s.t.Errorf("version %d of %s is %.40q, want %.40q: %v", version, name, got.Value.Reveal(), want, err)
	}
	s.finds(r, findings...)
}

func (s *site) refuses(files []string, name string, version uint64, kind dsv.Kind, want string) {
	s.t.Helper()
	got, _, err := s.set(files...).Secret(s.t.Context(), pathOf(name), version)
	if err == nil || dsv.KindOf(err) != kind || !strings.Contains(err.Error(), want) || got.Value.Len() > 0 {
		s.t.Errorf("version %d of %s gives %q and %v, want %v with %q", version, name, got.Value.Reveal(), err, kind, want)
	}
}

func (s *site) finds(r extract.Report, want ...string) {
	s.t.Helper()
	got := lists.Map(r.Findings, func(f extract.Finding) string { return fmt.Sprintf("%s: %s", f.Kind, f) })
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		s.t.Errorf("the findings are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (s *site) checks(files []string, rebuilt, lost int, findings ...string) {
	s.t.Helper()
	r, err := s.set(files...).Check(s.t.Context(), extract.Selection{})
	if err != nil || r.Rebuilt != rebuilt || r.Lost != lost {
		s.t.Errorf("%d are rebuilt and %d lost, want %d and %d: %v", r.Rebuilt, r.Lost, rebuilt, lost, err)
	}
	s.finds(r, findings...)
}

// change lets f change a version's rows in the store of a node, behind the back of that node.
func (s *site) change(node int, name string, version uint64, f func(store.Txn, meta.Version) error) {
	time.Sleep(time.Second)
	path := pathOf(name)
	s.Must(store.Transact(s.t.Context(), s.Nodes[node-1].Store, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) error {
		v, _, err := meta.LookupVersion(tx, meta.PartitionOf(path.NS, s.Config().Partitions), path, version)
		return errors.Join(err, f(tx, v))
	}))
}

func dropShard(tx store.Txn, v meta.Version) error {
	_, err := tx.Delete(state.ShardKey(v.ShareSet))
	return err
}

func TestVersionsAndStates(t *testing.T) {
	onSite(t, core.Options{Partitions: 2}, func(s *site) {
		large := strings.Repeat("\x00\xff", dsv.MaxValue/2)
		s.put("app:DB", "one", large, "", "four")
		s.write("app:DB", dsv.Op{Kind: dsv.OpDestroy, Versions: []uint64{1}})
		s.write("app:DB", dsv.Op{Kind: dsv.OpDeleteVersions, Versions: []uint64{2}})
		s.put("app:DELETED", "deleted")
		s.write("app:DELETED", dsv.Op{Kind: dsv.OpDelete})
		s.put("app:BACK", "back")
		s.write("app:BACK", dsv.Op{Kind: dsv.OpDelete})
		s.write("app:BACK", dsv.Op{Kind: dsv.OpUndelete})
		s.write("app:EXPIRED", dsv.Op{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte("expired")), TTLSeconds: 1})
		s.put("app:PURGED", "before")
		s.write("app:PURGED", dsv.Op{Kind: dsv.OpPurge})
		s.put("app:PURGED", "after")
		s.put("app/sub:K", "below")
		s.put("apple:K", "beside")
		time.Sleep(2 * time.Second)
		files := s.backUp(5, 2, 4)

		s.gives(files, "app:DB", 0, "four")
		s.gives(files, "app:DB", 2, large)
		s.gives(files, "app:DB", 3, "")
		s.gives(files, "app:DELETED", 1, "deleted")
		s.gives(files, "app:EXPIRED", 1, "expired")
		s.gives(files, "app:PURGED", 1, "after")
		s.refuses(files, "app:DB", 1, dsv.KindGone, "destroyed before the backups")
		s.refuses(files, "app:DB", 5, dsv.KindNotFound, "can get: 2, 3, 4")
		s.refuses(files, "app:DELETED", 0, dsv.KindNotFound, "is deleted")
		s.refuses(files, "app:EXPIRED", 0, dsv.KindNotFound, "is expired")
		s.refuses(files, "app:D", 0, dsv.KindNotFound, "no value in the backups")
		s.checks(files, 9, 0)

		sel := namespace("app")
		_, r, err := s.set(files...).Current(s.t.Context(), sel)
		s.Must(err)
		leftOut := []string{"left_out: version 1 of app:DELETED is deleted", "left_out: version 1 of app:EXPIRED is expired"}
		s.finds(r, append([]string{"left_out: the namespaces below app"}, leftOut...)...)
		sel.Recursive = true
		secrets, r, err := s.set(files...).Current(s.t.Context(), sel)
		s.Must(err)
		s.finds(r, leftOut...)
		var got string
		for _, secret := range secrets {
			got += secret.Path.String() + "=" + string(secret.Value.Reveal()) + "\n"
		}
		if got != "app:BACK=back\napp:DB=four\napp:PURGED=after\napp/sub:K=below\n" {
			s.t.Errorf("the namespace is\n%s", got)
		}
	})
}

func TestBackupsOfDifferentMoments(t *testing.T) {
	onSite(t, core.Options{}, func(s *site) {
		for _, key := range []string{"DELETED", "DESTROYED", "PURGED", "SAME", "UPDATED"} {
			s.put("app:"+key, "old")
		}
		early := s.backUp(1, 2)
		s.put("app:UPDATED", "new")
		s.put("app:CREATED", "new")
		s.write("app:DELETED", dsv.Op{Kind: dsv.OpDelete})
		s.write("app:DESTROYED", dsv.Op{Kind: dsv.OpDestroy, All: true})
		s.write("app:PURGED", dsv.Op{Kind: dsv.OpPurge})
		s.put("app:PURGED", "new")
		late := s.backUp(3, 4, 5)

		mixed := []string{late[0], early[0], late[1]}
		s.gives(mixed, "app:SAME", 0, "old")
		s.gives(mixed, "app:UPDATED", 0, "old", "changed: app:UPDATED got version 2")
		s.gives(mixed, "app:UPDATED", 1, "old")
		s.gives(mixed, "app:DELETED", 0, "old", "changed: app:DELETED was deleted")
		s.refuses(mixed, "app:UPDATED", 2, dsv.KindNotFound, "got version 2 between the backups")
		s.refuses(mixed, "app:CREATED", 0, dsv.KindNotFound, "created between the backups")
		s.refuses(mixed, "app:DESTROYED", 0, dsv.KindGone, "destroyed between the backups")
		s.checks(mixed, 3, 0,
			"changed: app:CREATED was created",
			"changed: app:DELETED was deleted",
			"changed: app:DESTROYED was destroyed",
			"destroyed: version 1 of app:DESTROYED",
			"changed: app:PURGED got version 1",
			"destroyed: version 1 of app:PURGED",
			"changed: app:UPDATED got version 2")

		// Three of these five have the new state.
		all := slices.Concat(early, late)
		s.gives(all, "app:UPDATED", 0, "new")
		s.checks(all, 6, 0)
	})
}

// One newer backup beside k old ones must be reported, and must not keep back what the old ones have.
func TestOneNewerBackup(t *testing.T) {
	onSite(t, core.Options{}, func(s *site) {
		s.put("app:DB", "old")
		files := s.backUp(1, 2, 3)
		s.write("app:DB", dsv.Op{Kind: dsv.OpPurge})
		s.put("app:DB", "new")
		files = append(files, s.backUp(4)...)
		s.refuses(files, "app:DB", 0, dsv.KindGone, "destroyed between the backups. Versions that --version can get: 1")
		s.gives(files, "app:DB", 1, "old", "destroyed: version 1", "changed: app:DB was purged")
	})
}

// trimTo1 gives a secret max_versions 1.
func (s *site) trimTo1(name string) {
	change := &dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(1))}}
	s.write(name, dsv.Op{Kind: dsv.OpSetMetadata, Metadata: change})
}

func TestTrimsBetweenTheBackups(t *testing.T) {
	onSite(t, core.Options{}, func(s *site) {
		s.trimTo1("app:DB")
		s.put("app:DB", "one")
		s.put("other:K", "old")
		files := s.backUp(1)
		s.put("app:DB", "two")
		s.put("other:K", "new")
		files = append(files, s.backUp(2, 3)...)
		changed := []string{"changed: app:DB got version", "changed: other:K got version 2"}
		s.gives(files, "app:DB", 0, "one", changed[0])
		s.checks(files, 2, 0, changed...)

		// n4 keeps no shard of version 2, so the newest three backups are no set, and the oldest counts for all secrets.
		s.change(4, "app:DB", 2, dropShard)
		s.put("app:DB", "three")
		files = append(files, s.backUp(4)...)
		s.refuses(files[1:], "app:DB", 0, dsv.KindUnavailable, "version 2 of app:DB was dropped by max_versions")
		s.checks(files[1:], 2, 1, changed[0], "lost: version 2 of app:DB was dropped by max_versions")
		s.gives(files, "app:DB", 0, "one", changed[0])
		s.gives(files, "other:K", 0, "old", changed[1])
		s.checks(files, 2, 0, changed...)
	})
}

func TestLostVersionIsNamedAndNotReplaced(t *testing.T) {
	onSite(t, core.Options{}, func(s *site) {
		s.put("app:MISSING", "one", "two")
		s.put("app:DAMAGED", "one")
		s.put("app:GOOD", "one")
		s.change(2, "app:MISSING", 2, dropShard)
		s.change(3, "app:DAMAGED", 1, func(tx store.Txn, v meta.Version) error {
			return tx.Put(state.ShardKey(v.ShareSet), bytes.Repeat([]byte{1}, 200))
		})
		files := s.backUp(1, 2, 3, 4)

		s.refuses(files[:3], "app:MISSING", 0, dsv.KindUnavailable, "version 2 of app:MISSING has only 2 of the 3 shards")
		lost := []string{"lost: version 1 of app:DAMAGED has only 2", "lost: version 2 of app:MISSING has only 2"}
		s.checks(files[:3], 2, 2, lost...)
		secrets, r, err := s.set(files[:3]...).Current(s.t.Context(), namespace("app"))
		if err != nil || len(secrets) != 1 || secrets[0].Path != pathOf("app:GOOD") {
			s.t.Errorf("%v, %v", secrets, err)
		}
		s.finds(r, lost...)
		s.checks(files, 4, 0)
	})
}

func TestMoreNodesThanHolders(t *testing.T) {
	onSite(t, core.Options{Nodes: 6, Partitions: 2}, func(s *site) {
		// n1 holds only partition 0, and n6 only partition 1.
		names := map[dsv.Partition]string{}
		for i := 0; len(names) < 2; i++ {
			name := fmt.Sprintf("team%d:K", i)
			names[meta.PartitionOf(pathOf(name).NS, 2)] = name
		}
		s.put(names[0], "zero")
		s.put(names[1], "one")
		files := s.backUp(1, 2, 3, 6)
		s.checks(files, 2, 0)
		s.gives(files[:3], names[0], 0, "zero")
		s.gives(files[1:], names[1], 0, "one")
		s.refuses(files[:3], names[1], 0, dsv.KindUnavailable, "3 of its nodes n2, n3, n4, n5, n6 are needed, and the set has 2")
		s.checks(files[:3], 1, 1, "lost: a restore refuses partition 1", "lost: version 1 of "+names[1])

		// A node that holds no shard of a secret still knows of its newer version.
		s.put(names[0], "newer")
		s.gives(append(files[:3:3], s.backUp(6)...), names[0], 0, "zero", "changed: "+names[0]+" got version 2")
	})
}

func TestIncrementalAndBehind(t *testing.T) {
	onSite(t, core.Options{}, func(s *site) {
		for i := range 30 {
			s.put(fmt.Sprint("app:K", i), strings.Repeat("v", 2000))
		}
		full := s.backUp(1, 2)
		s.put("app:K7", "new")
		files := []string{s.backUpOn(1, full[0]), s.backUpOn(2, full[1]), s.backUp(3)[0]}
		s.gives(files, "app:K7", 0, "new")
		s.checks(files, 31, 0)
		s.Must(os.Remove(full[0]))
		if _, err := s.set(files...).Check(s.t.Context(), extract.Selection{}); !errors.Is(err, os.ErrNotExist) {
			s.t.Errorf("without the full backup: %v", err)
		}

		s.behind = true
		s.gives(s.backUp(1, 2, 3), "app:K7", 0, "new", "behind: no node could read the log")
	})
}

func TestRefusedSets(t *testing.T) {
	onSite(t, core.Options{}, func(s *site) {
		s.put("app:DB", "value")
		files := s.backUp(1, 2, 3)
		whole := crypt.Must(os.ReadFile(files[2]))
		with := func(content []byte) func(*extract.Set) {
			return func(set *extract.Set) {
				set.Backups[2] = s.dir + "/changed"
				s.Must(os.WriteFile(set.Backups[2], content, 0o600))
			}
		}
		flipped := func(at int) []byte {
			b := bytes.Clone(whole)
			b[at] ^= 1
			return b
		}
		for want, change := range map[string]func(*extract.Set){
			"does not match the fingerprint": func(set *extract.Set) { set.Fingerprint = strings.Repeat("0", 64) },
			"alice, bob":                     func(set *extract.Set) { set.Keys = append(set.Keys[:1], set.Keys[0]) },
			"only 2 nodes":                   func(set *extract.Set) { set.Backups = files[:2] },
			"of the same node":               func(set *extract.Set) { set.Backups[2] = files[0] },
			"BACKUP is missing":              func(set *extract.Set) { set.Backups = nil },
			"is not signed by":               with(flipped(len(whole) - 1)),
			"authentication failed":          with(flipped(len(whole) - 150)),
			"ends early":                     with(whole[:len(whole)-1]),
		} {
			set := s.set(slices.Clone(files)...)
			change(&set)
			got, _, err := set.Secret(s.t.Context(), pathOf("app:DB"), 0)
			if err == nil || !strings.Contains(err.Error(), want) || got.Value.Len() > 0 {
				s.t.Errorf("%q and %v, want an error with %q", got.Value.Reveal(), err, want)
			}
		}

		ctx, cancel := context.WithCancel(s.t.Context())
		set := s.set(files...)
		set.Progress = func(extract.Progress) { cancel() }
		if _, err := set.Check(ctx, extract.Selection{}); !errors.Is(err, context.Canceled) {
			s.t.Errorf("an interrupted check ends with %v", err)
		}
	})
}
