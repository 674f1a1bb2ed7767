package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/recovery"
)

// fakeSegments is a node that has every segment, and counts how often it has sent each.
type fakeSegments map[recovery.SegmentID]int

func (f fakeSegments) Segments(_ context.Context, wanted []recovery.SegmentID, each func(recovery.Segment) error) error {
	for _, id := range wanted {
		f[id]++
		content := slices.Concat([]byte("DSVSEG1\n"), id[:], []byte("records"))
		sum := sha256.Sum256(content)
		if err := each(append(content, sum[:]...)); err != nil {
			return err
		}
	}
	return nil
}

// withSegments makes the next backups name a segment for each letter.
func (s *site) withSegments(letters string) {
	s.audit = nil
	for _, letter := range []byte(letters) {
		s.audit = append(s.audit, bytes.Repeat([]byte{letter}, sha256.Size)...)
	}
}

func segmentID(letter byte) recovery.SegmentID {
	return recovery.SegmentID(bytes.Repeat([]byte{letter}, sha256.Size))
}

func (s *site) lacking(file string) int {
	b, err := Verify(s.Context(), file, s.top.Cluster.ID)
	s.must(err)
	return b.LackingSegments
}

func TestEachSegmentIsTakenOnce(t *testing.T) {
	everywhere(t, func(s *site) {
		sent := fakeSegments{}
		s.segments = sent
		s.withSegments("ab")
		s.backUp("n1", "x")
		s.withSegments("abc")
		file := s.backUp("n1", "x")
		if len(sent) != 3 || sent[segmentID('a')] != 1 || s.lacking(file) != 0 {
			s.Errorf("the node has sent %v, and the backup lacks %d", sent, s.lacking(file))
		}

		b, err := Verify(s.Context(), file, s.top.Cluster.ID)
		s.must(err)
		dir := s.TempDir()
		s.must(Get(s.Context(), file, b.SHA256, dir))
		whole := filepath.Join(dir, recovery.RestoreFile)
		content, err := os.ReadFile(whole)
		s.must(err)
		if s.lacking(whole) != 0 || fmt.Sprintf("%x", sha256.Sum256(content)) != b.SHA256 {
			s.Error("the file for the node does not have its segments")
		}

		folder := folderIn(s.storage, dirOf(s.Out), s.top.Cluster.ID, "n1")
		s.must(s.remove(folder.fileOf(segmentID('a'))))
		s.replace(folder.fileOf(segmentID('b')), []byte("damaged"))
		if got := s.lacking(file); got != 2 {
			s.Errorf("the backup lacks %d segments, want 2", got)
		}
		s.backUp("n1", "x")
		if sent[segmentID('a')] != 2 {
			s.Error("the missing segment is not taken again")
		}
	})
}

func TestSegmentsExpireWithTheirLastBackup(t *testing.T) {
	everywhere(t, func(s *site) {
		folder := folderIn(s.storage, dirOf(s.Out), s.top.Cluster.ID, "n1")
		s.withSegments("ab")
		s.aged("n1", 50, "")
		s.must(folder.complete(s.Context(), recovery.Header{Audit: s.audit}, fakeSegments{}))
		s.withSegments("b")
		kept := s.aged("n1", 1, "")

		j, err := s.openJob(s.Context(), &custodian.Cluster{Name: "prod", ID: s.top.Cluster.ID}, "n1")
		s.must(err)
		_, err = j.retain(s.Context(), time.Now(), 30*day)
		s.must(err)
		left, err := s.list(s.Context(), folder.dir)
		s.must(err)
		if len(left) != 1 || s.lacking(kept) != 0 {
			s.Errorf("the folder has %q", left.names())
		}
	})
}
