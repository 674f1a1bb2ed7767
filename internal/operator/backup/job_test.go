package backup

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

const day = 24 * time.Hour

// aged puts a backup into the place that is some days old. If base is not "", its name builds on that file.
func (s *site) aged(node dsv.NodeID, days int, base string) string {
	date := time.Now().UTC().Add(-time.Duration(days) * day).Format(stamp)
	file := s.Out + "/prod-" + string(node) + "-" + date + suffix
	if base != "" {
		file = strings.TrimSuffix(base, suffix) + ".until-" + date + suffix
	}
	s.replace(file, s.stream(node, "a", 100))
	return file
}

func (s *site) leaves(when string, setAge, keep time.Duration, want ...string) {
	s.Helper()
	j, err := s.openJob(s.Context(), &custodian.Cluster{Name: "prod", ID: s.top.Cluster.ID}, "n1")
	s.must(err)
	set := time.Now().Add(-setAge)
	if setAge == 0 {
		set = time.Time{}
	}
	_, err = j.retain(s.Context(), set, keep)
	s.must(err)
	got, err := s.list(s.Context(), s.Out+"/")
	s.must(err)
	if slices.Sort(want); !slices.Equal(got.names(), want) {
		s.Errorf("%s: the place has\n%q, want\n%q", when, got.names(), want)
	}
}

func TestRetention(t *testing.T) {
	everywhere(t, func(s *site) {
		namesake := *s
		namesake.keys = setup.NewKeys(&namesake.top)
		namesake.top.Cluster.ID = ""
		s.must(namesake.top.SignFirstConfig(namesake.keys))
		foreign := []string{s.aged("n2", 90, ""), namesake.aged("n1", 91, ""), s.Out + "/notes.txt"}
		s.replace(foreign[2], []byte("text"))

		oldest := s.aged("n1", 50, "")
		full := s.aged("n1", 34, "")
		expiring := []string{oldest, s.aged("n1", 49, oldest), s.aged("n1", 32, full), s.aged("n1", 45, "")}
		s.replace(expiring[3], nil)
		kept := append(foreign, full, s.aged("n1", 28, full))
		all := slices.Concat(kept, expiring)
		s.leaves("without a retention", time.Hour, 0, all...)
		s.leaves("while sets fail", 0, 30*day, all...)
		s.leaves("with an old set", 25*day, 30*day, all...)
		s.leaves("with a new set", time.Hour, 30*day, kept...)
		s.leaves("with a set in the future, and nothing newer here", -100*day, day, kept...)
	})
}

func TestNewest(t *testing.T) {
	everywhere(t, func(s *site) {
		full := s.aged("n1", 5, "")
		s.aged("n1", 3, "")
		s.aged("n1", -200, "")
		want := []string{s.aged("n1", 1, full), s.aged("n2", 2, "")}
		if got, err := Newest(s.Context(), s.Out); err != nil || !slices.Equal(got, want) {
			s.Errorf("got %q and %v, want %q", got, err, want)
		}
		if got, err := Newest(s.Context(), full); err != nil || !slices.Equal(got, []string{full}) {
			s.Errorf("a file gives %q and %v", got, err)
		}
		if _, err := Newest(s.Context(), s.TempDir()); err == nil {
			s.Error("an empty directory is accepted")
		}
	})
}

func TestAFileThatFailsItsVerificationIsDeleted(t *testing.T) {
	everywhere(t, func(s *site) {
		s.Job = true
		good := s.backUp("n1", "ab")
		file := s.aged("n1", 1, "")
		s.must(s.put(s.Context(), file, func(w io.Writer) error {
			_, err := w.Write(bytes.Replace(s.stream("n1", "x", chunk), []byte("xxxx"), []byte("xxyx"), 1))
			return err
		}))
		if verifyWritten(s.Context(), s.storage, file, s.top.Cluster.ID) == nil {
			s.Error("the damage is not found")
		}
		s.leaves("afterwards", 0, 0, good)
	})
}

// fakeNode advises a job as a node does whose only reason for a backup is that the job has none.
type fakeNode struct {
	site     *site
	told     []recovery.Place
	verified string
	leftover recovery.Leftover
}

func (n *fakeNode) Advise(_ context.Context, place recovery.Place) (recovery.Advice, error) {
	n.told = append(n.told, place)
	if place.Verified {
		n.verified = place.Stamp
	}
	if place.Ending {
		n.leftover = place.Leftover
	}
	if place.Newest.IsZero() {
		return recovery.Advice{Due: "there is none"}, nil
	}
	return recovery.Advice{Set: time.Now(), Verified: place.Stamp == n.verified, Leftover: n.leftover}, nil
}

func (n *fakeNode) Backup(_ context.Context, use func(*recovery.Reader) error) error {
	r, err := recovery.NewReader(bytes.NewReader(n.site.stream("n1", "abc", chunk)))
	n.site.must(err)
	return use(r)
}

// run runs the job once, and returns the new backup, if any.
func (n *fakeNode) run(keep time.Duration) (string, error) {
	n.told = nil
	n.site.Job, n.site.Incremental = true, true
	return n.site.runJob(n.site.Context(), &custodian.Cluster{Name: "prod", ID: n.site.top.Cluster.ID}, "n1", n, keep)
}

func TestAJobReplacesABackupThatWasDamagedLater(t *testing.T) {
	for name, spoil := range map[string]func(s *site, full, newest string){
		"emptied": func(s *site, _, newest string) { s.replace(newest, nil) },
		"altered base": func(s *site, full, _ string) {
			s.replace(full, bytes.Replace(s.content(full), []byte("bbbb"), []byte("bbxb"), 1))
		},
		"missing base": func(s *site, full, _ string) { s.must(s.remove(full)) },
	} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(s *site) {
				n := &fakeNode{site: s}
				full, err := n.run(0)
				s.must(err)
				newest := s.backUp("n1", "abX")
				for _, questions := range []int{2, 1} { // Only the first run reads the files.
					if file, err := n.run(0); file != "" || err != nil || len(n.told) != questions {
						s.Fatalf("an idle run gives %q and %v, and tells %+v", file, err, n.told)
					}
				}
				spoil(s, full, newest)
				file, err := n.run(0)
				s.must(err)
				s.gives(file, s.stream("n1", "abc", chunk))
			})
		})
	}
}

func TestAJobWithoutItsDirectoryTellsTheNode(t *testing.T) {
	n := &fakeNode{site: &site{T: t, Options: Options{Out: t.TempDir() + "/not-mounted"}}}
	_, err := n.run(0)
	if dsv.KindOf(err) != dsv.KindInvalid || isDirectory(n.site.Out) || !slices.Equal(n.told, []recovery.Place{{Ending: true}}) {
		t.Errorf("the job gives %v, and tells %+v", err, n.told)
	}
}
