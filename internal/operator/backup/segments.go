package backup

// The closed segments of a node's audit log lie in a folder beside its backups, each once, whatever number of backups
// name it. A backup without them still restores every secret.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/recovery"
)

const (
	segmentFolderPrefix = "audit-"
	segmentSuffix       = ".dsvaudit"
	// recheckDays is within how many days each stored segment is read again.
	recheckDays = 32
)

// segmentSource is the node that has the segments. recovery.Client implements it.
type segmentSource interface {
	Segments(context.Context, []recovery.SegmentID, func(recovery.Segment) error) error
}

// segmentFolder has the segments of one node.
type segmentFolder struct {
	storage
	dir string // ends with a slash
}

// folderIn returns the folder of a node's segments in a place, which is empty or ends with a slash.
func folderIn(p storage, place, clusterID string, node dsv.NodeID) segmentFolder {
	return segmentFolder{p, fmt.Sprintf("%s%s%.8s-%s/", place, segmentFolderPrefix, clusterID, node)}
}

func (f segmentFolder) fileOf(id recovery.SegmentID) string {
	return fmt.Sprintf("%s%x%s", f.dir, id, segmentSuffix)
}

func (f segmentFolder) read(ctx context.Context, id recovery.SegmentID) (recovery.Segment, error) {
	file, err := f.open(ctx, f.fileOf(id))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return recovery.ReadSegment(file, id)
}

// complete fetches the segments of a backup that the folder lacks. It also reads today's share of the others, and
// replaces those that are damaged.
func (f segmentFolder) complete(ctx context.Context, h recovery.Header, from segmentSource) error {
	if len(h.Audit) == 0 {
		return nil
	}
	if _, isDirectory := f.storage.(directory); isDirectory {
		if err := os.Mkdir(f.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	files, err := f.list(ctx, f.dir)
	if err != nil {
		return err
	}
	today := time.Now().Unix() / int64(24*time.Hour/time.Second) % recheckDays
	wanted := slices.DeleteFunc(h.Segments(), func(id recovery.SegmentID) bool {
		_, isStored := files[f.fileOf(id)]
		if isStored && int64(id[0])%recheckDays == today {
			_, err := f.read(ctx, id)
			return err == nil
		}
		return isStored
	})
	if len(wanted) == 0 {
		return nil
	}
	return from.Segments(ctx, wanted, func(s recovery.Segment) error {
		return f.put(ctx, f.fileOf(s.ID()), func(w io.Writer) error {
			_, err := w.Write(s)
			return err
		})
	})
}

// attachSegments writes the segments of the backup in file to w, once r is read to its end. It returns how many are
// missing or damaged.
func attachSegments(ctx context.Context, w io.Writer, file string, r *recovery.Reader) (lacking int, _ error) {
	p, err := storageOf(file)
	if err != nil {
		return 0, err
	}
	folder := folderIn(p, file[:strings.LastIndexAny(file, "/"+string(os.PathSeparator))+1], r.ClusterID, r.Node)
	for _, id := range r.Segments() {
		s := r.Attached(id)
		if s == nil {
			s, _ = folder.read(ctx, id) // Whatever the cause, the secrets must not wait for it.
		}
		if s == nil {
			lacking++
		} else if err := s.Attach(w); err != nil {
			return 0, err
		}
	}
	return lacking, ctx.Err()
}

// pruneSegments deletes the segments that no backup of the job's node names any more. It lists them before the backups,
// because another job stores a backup before its segments.
func (j *job) pruneSegments(ctx context.Context) error {
	folder := folderIn(j.storage, dirOf(j.Out), j.clusterID, j.node)
	if _, isLocal := j.storage.(directory); isLocal && !isDirectory(folder.dir) {
		return nil
	}
	unnamed, err := folder.list(ctx, folder.dir)
	if err != nil || len(unnamed) == 0 {
		return err
	}
	files, err := j.list(ctx, dirOf(j.Out))
	if err != nil {
		return err
	}
	for _, e := range entriesIn(dirOf(j.Out), files.names()) {
		if e.stem != j.stem {
			continue
		}
		err := read(ctx, e.file, func(r *recovery.Reader) error {
			for _, id := range r.Segments() {
				delete(unnamed, folder.fileOf(id))
			}
			return nil
		})
		if err != nil {
			return nil // It may name any segment. Once it has expired, a later run goes on.
		}
	}
	var errs []error
	for file := range unnamed {
		if strings.HasSuffix(file, segmentSuffix) {
			errs = append(errs, j.remove(ctx, file))
		}
	}
	return errors.Join(errs...)
}
