package backup

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/custodian"
	"github.com/dsvault/dsv/internal/operator/setup"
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
	s.must(j.prune(s.Context(), set, keep))
	got, err := s.list(s.Context(), s.Out+"/")
	s.must(err)
	if slices.Sort(want); !slices.Equal(got, want) {
		s.Errorf("%s: the place has\n%q, want\n%q", when, got, want)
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
		expiring := []string{oldest, s.aged("n1", 49, oldest), s.aged("n1", 32, full)}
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
		s.Verify = true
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
