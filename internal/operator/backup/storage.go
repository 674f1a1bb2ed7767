package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/awscreds"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// storage is where backups lie. Files are named as a user would: by their path, or as s3://BUCKET/KEY.
type storage interface {
	// list returns the files that lie in the same storage as those in dir, in order. dir ends with a slash.
	list(ctx context.Context, dir string) ([]string, error)
	open(ctx context.Context, file string) (io.ReadCloser, error)
	// put makes a file. It appears only if write returns no error.
	put(ctx context.Context, file string, write func(io.Writer) error) error
	remove(ctx context.Context, file string) error
}

func storageOf(path string) (storage, error) {
	rest, ok := strings.CutPrefix(path, "s3://")
	if !ok && (strings.Contains(path, "://") || strings.HasPrefix(strings.ToLower(path), "s3:")) {
		return nil, dsv.Invalid(path, "is neither a path nor s3://BUCKET/…")
	} else if !ok {
		return directory{}, nil
	}
	c, err := s3Client()
	name, _, _ := strings.Cut(rest, "/")
	return bucket{c, name, "s3://" + name + "/"}, err
}

// s3Endpoint returns the service that the environment names, or Amazon's. There the client finds the region's host.
func s3Endpoint() (*url.URL, error) {
	for _, variable := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		text := os.Getenv(variable)
		if text == "" {
			continue
		}
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "https" && u.Scheme != "http" || strings.Trim(u.Path, "/") != "" {
			return nil, dsv.Invalid(variable, "must name the S3 service as https://HOST[:PORT], or be unset for Amazon")
		}
		return u, nil
	}
	return &url.URL{Scheme: "https", Host: "s3.amazonaws.com"}, nil
}

func s3Client() (*minio.Client, error) {
	endpoint, err := s3Endpoint()
	if err != nil {
		return nil, err
	}
	roots, err := awscreds.Roots()
	if err != nil {
		return nil, err
	}
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	transport.TLSClientConfig.RootCAs = cmp.Or(roots, transport.TLSClientConfig.RootCAs)
	return minio.New(endpoint.Host, &minio.Options{
		Secure:    endpoint.Scheme == "https",
		Region:    awscreds.Region(),
		Creds:     credentials.New(new(provider)),
		Transport: transport,
	})
}

type directory struct{}

// pendingPrefix begins the name of a file that is still being written, or whose command was killed.
const pendingPrefix = ".backup-"

func (directory) list(_ context.Context, dir string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return lists.Map(entries, func(e os.DirEntry) string { return dir + e.Name() }), err
}

func (directory) open(_ context.Context, file string) (io.ReadCloser, error) {
	return textfile.Open(file)
}

func (directory) put(_ context.Context, file string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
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

type bucket struct {
	*minio.Client
	name, root string
}

// uploadPart is how much of an upload is in memory. S3 takes 10,000 of them for one file.
const uploadPart = 16 << 20

func (b bucket) key(file string) string { return strings.TrimPrefix(file, b.root) }

// list returns all of the bucket, or dir alone if the credentials may see no more.
func (b bucket) list(ctx context.Context, dir string) ([]string, error) {
	files, err := b.under(ctx, "")
	if minio.ToErrorResponse(err).Code == minio.AccessDenied {
		return b.under(ctx, b.key(dir))
	}
	return files, err
}

func (b bucket) under(ctx context.Context, prefix string) (files []string, err error) {
	for o := range b.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, o.Err
		}
		files = append(files, b.root+o.Key)
	}
	return files, ctx.Err()
}

func (b bucket) open(ctx context.Context, file string) (io.ReadCloser, error) {
	body, _, _, err := minio.Core{Client: b.Client}.GetObject(ctx, b.name, b.key(file), minio.GetObjectOptions{})
	return body, err
}

func (b bucket) put(ctx context.Context, file string, write func(io.Writer) error) error {
	r, w := io.Pipe()
	defer r.Close()
	go func() {
		defer w.Close()
		if err := write(w); err != nil {
			w.CloseWithError(fmt.Errorf("%w", err)) // the client would take a bare EOF for the end of the file
		}
	}()
	_, err := b.PutObject(ctx, b.name, b.key(file), r, -1, minio.PutObjectOptions{PartSize: uploadPart, SendContentMd5: true})
	return err
}

func (b bucket) remove(ctx context.Context, file string) error {
	return b.RemoveObject(ctx, b.name, b.key(file), minio.RemoveObjectOptions{})
}
