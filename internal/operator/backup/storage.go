package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// storage is where backups lie. Files are named as a user would: by their path, or as s3://BUCKET/KEY.
type storage interface {
	// list returns the files in dir, which ends with a slash.
	list(ctx context.Context, dir string) (listing, error)
	open(ctx context.Context, file string) (io.ReadCloser, error)
	// put makes a file. It appears only if write returns no error.
	put(ctx context.Context, file string, write func(io.Writer) error) error
	remove(ctx context.Context, file string) error
}

// listing has a text for each file, which changes when the file does.
type listing map[string]string

// names returns the files in order.
func (l listing) names() []string { return slices.Sorted(maps.Keys(l)) }

func storageOf(path string) (storage, error) {
	rest, ok := strings.CutPrefix(path, "s3://")
	if !ok && (strings.Contains(path, "://") || strings.HasPrefix(strings.ToLower(path), "s3:")) {
		return nil, dsv.Invalid(path, "is neither a path nor s3://BUCKET/…")
	} else if !ok {
		return directory{}, nil
	}
	name, _, _ := strings.Cut(rest, "/")
	return openBucket(name)
}

type directory struct{}

// pendingPrefix begins the name of a file that is still being written, or whose command was killed.
const pendingPrefix = ".backup-"

func (directory) list(_ context.Context, dir string) (listing, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, dsv.Invalid(dir, "does not exist, and a new one could lie on the wrong disk: mount its share, or create it")
	}
	files := listing{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // Otherwise it was deleted just now.
			files[dir+e.Name()] = fmt.Sprint(info.Size(), info.ModTime().UnixNano(), info.Mode())
		}
	}
	return files, err
}

func (directory) open(_ context.Context, file string) (io.ReadCloser, error) {
	return textfile.Open(file)
}

func (directory) put(_ context.Context, file string, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(file), pendingPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // without effect once it has its name
	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	if err := cmp.Or(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), file); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(file))
}

func (directory) remove(_ context.Context, file string) error { return os.Remove(file) }
