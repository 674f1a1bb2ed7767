package recovery

// From format level 9 on, a backup has the node's audit log in two parts:
//
//   - The archive (see audit.Log.Archive) follows the rows, compressed, in chunks that are sealed for that purpose.
//   - Each closed segment that Header.Audit names is a file of its own, which later backups share. The file from which
//     a node is restored has these as further frames, behind the trailer.

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

const (
	// archivePurpose is the additional data with which the chunks of the archive are sealed.
	archivePurpose = "audit"
	segmentMagic   = "DSVSEG1\n"
	segmentIDSize  = len(SegmentID{})
)

// SegmentID names a closed segment of an audit log.
type SegmentID = audit.SegmentID

// Segment is the file of a closed segment: segmentMagic, its id, its encrypted records, and the SHA-256 of all that.
// The sum shows damage without a key. A forgery shows at the restore, since the id is the hash of the records.
type Segment []byte

func newSegment(id SegmentID, content []byte) Segment {
	b := slices.Concat([]byte(segmentMagic), id[:], content)
	sum := sha256.Sum256(b)
	return append(b, sum[:]...)
}

var errSegment = errors.New("a segment of the audit log is damaged")

func parseSegment(b []byte) (Segment, error) {
	end := len(b) - sha256.Size
	isFramed := end >= len(segmentMagic)+segmentIDSize && len(b) <= maxFrame && bytes.HasPrefix(b, []byte(segmentMagic))
	if !isFramed || sha256.Sum256(b[:end]) != [sha256.Size]byte(b[end:]) {
		return nil, errSegment
	}
	return b, nil
}

// ReadSegment reads the file of the segment with the given id.
func ReadSegment(from io.Reader, id SegmentID) (Segment, error) {
	b, err := io.ReadAll(io.LimitReader(from, maxFrame+1))
	if err != nil {
		return nil, err
	}
	s, err := parseSegment(b)
	if err != nil || s.ID() != id {
		return nil, errSegment
	}
	return s, nil
}

// ID returns the segment's id.
func (s Segment) ID() SegmentID { return SegmentID(s[len(segmentMagic):]) }

func (s Segment) content() []byte { return s[len(segmentMagic)+segmentIDSize : len(s)-sha256.Size] }

// Attach writes the segment to w, which has got a whole backup, and the segments before this one in Header.Segments.
func (s Segment) Attach(w io.Writer) error { return writeFrame(w, s) }

// Segments returns the closed segments of the audit log that belong to the backup.
func (h Header) Segments() []SegmentID { return splitIDs(h.Audit) }

func splitIDs(joined []byte) (ids []SegmentID) {
	for ; len(joined) >= segmentIDSize; joined = joined[segmentIDSize:] {
		ids = append(ids, SegmentID(joined))
	}
	return ids
}

func joinIDs(ids []SegmentID) (joined []byte) {
	for _, id := range ids {
		joined = append(joined, id[:]...)
	}
	return joined
}

// peekAttached returns the id of the segment that comes next behind the trailer, if one does.
func (r *Reader) peekAttached() (id SegmentID, ok bool) {
	start, err := r.from.Peek(lengthSize + len(segmentMagic) + segmentIDSize)
	if err != nil || len(r.Audit) == 0 || !bytes.HasPrefix(start[lengthSize:], []byte(segmentMagic)) {
		return id, false
	}
	return Segment(start[lengthSize:]).ID(), true
}

// Attached returns a segment if it is attached to the backup and intact, and otherwise nil. Call it once the backup is
// read to its end, in the order of Header.Segments.
func (r *Reader) Attached(id SegmentID) Segment {
	if next, ok := r.peekAttached(); !ok || next != id {
		return nil
	}
	frame, _ := readFrame(r.from, maxFrame) // A frame that is cut short has a wrong sum.
	s, _ := parseSegment(frame)
	return s
}

// compressedArchive returns the archive of the node's audit log, and the value of Header.Audit.
func (s *Source) compressedArchive() (compressed, segments []byte) {
	archive, closed := s.Audit.Archive(context.Background())
	if len(archive) == 0 {
		return nil, nil
	}
	defer clear(archive)
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(archive) // A buffer takes everything.
	_ = w.Close()
	return b.Bytes(), joinIDs(closed)
}

// RestoreAudit adds the audit log in the backup at path to an open log. It can be repeated after a crash.
func RestoreAudit(ctx context.Context, path string, log *audit.Log, key dsv.Secret) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := NewReader(f)
	if err != nil {
		return err
	}
	compressed := new(bytes.Buffer)
	r.archive = compressed
	if err := r.Decrypt(key, func(*metapb.Chunk) error { return nil }); err != nil || compressed.Len() == 0 {
		return err
	}
	plain, err := gzip.NewReader(compressed)
	if err != nil {
		return err
	}
	archive, err := io.ReadAll(plain)
	if err != nil {
		return err
	}
	defer clear(archive)
	return log.Restore(ctx, archive, func(id SegmentID) []byte {
		if s := r.Attached(id); s != nil {
			return s.content()
		}
		return nil
	})
}

// sendSegments answers Client.Segments. An empty frame ends the answer.
func (s *Source) sendSegments(from io.Reader, to io.Writer) error {
	wanted, err := readFrame(from, maxHeader)
	if err != nil {
		return err
	}
	err = s.Audit.Segments(splitIDs(wanted), func(id SegmentID, content []byte) error {
		return writeFrame(to, newSegment(id, content))
	})
	if err != nil {
		return err
	}
	return writeFrame(to, nil)
}

// Segments calls each with those of the wanted segments that the node still has.
func (n *Client) Segments(ctx context.Context, wanted []SegmentID, each func(Segment) error) error {
	conn, err := n.connect(ctx, request{Want: wantSegments})
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if err := writeFrame(conn, joinIDs(wanted)); err != nil {
		return err
	}
	due := map[SegmentID]bool{}
	for _, id := range wanted {
		due[id] = true
	}
	for {
		frame, err := readFrame(deadlineReader{conn.Conn}, maxFrame)
		if err != nil || len(frame) == 0 {
			return err
		}
		s, err := parseSegment(frame)
		if err != nil || !due[s.ID()] {
			return fmt.Errorf("it sends %.200q in place of a segment that was asked for", frame)
		}
		delete(due, s.ID())
		if err := each(s); err != nil {
			return err
		}
	}
}
