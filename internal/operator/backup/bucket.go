package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/awscreds"
)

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

func openBucket(name string) (storage, error) {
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
	creds := credentials.New(new(provider))
	b := bucket{name: name, root: "s3://" + name + "/", region: awscreds.Region()}
	b.clientFor = func(region string) (*minio.Client, error) {
		return minio.New(endpoint.Host, &minio.Options{Secure: endpoint.Scheme == "https", Region: region, Creds: creds, Transport: transport})
	}
	b.Client, err = b.clientFor(b.region)
	return b, err
}

// bucket is a storage on S3.
type bucket struct {
	*minio.Client // for region
	name, root    string
	region        string // of the environment, which may be that of this machine and not of the bucket
	clientFor     func(region string) (*minio.Client, error)
}

// inItsRegion makes a request, and repeats it in the bucket's region if the refusal names another one.
// The library does that by itself only when it is given no region, but some services need one.
func (b bucket) inItsRegion(request func(*minio.Client) error) error {
	err := request(b.Client)
	region := minio.ToErrorResponse(err).Region
	if region == "" || region == b.region {
		return err
	}
	client, err := b.clientFor(region)
	if err != nil {
		return err
	}
	return request(client)
}

// uploadPart is how much of an upload is in memory. S3 takes 10,000 of them for one file.
const uploadPart = 16 << 20

func (b bucket) key(file string) string { return strings.TrimPrefix(file, b.root) }

func (b bucket) list(ctx context.Context, dir string) (listing, error) {
	return b.objects(ctx, minio.ListObjectsOptions{Prefix: b.key(dir)})
}

// listAll returns all files of the bucket, or none if the credentials may see only a prefix.
func (b bucket) listAll(ctx context.Context) (listing, error) {
	files, err := b.objects(ctx, minio.ListObjectsOptions{Recursive: true})
	if minio.ToErrorResponse(err).Code == minio.AccessDenied {
		return nil, nil
	}
	return files, err
}

func (b bucket) objects(ctx context.Context, which minio.ListObjectsOptions) (files listing, _ error) {
	err := b.inItsRegion(func(c *minio.Client) error {
		files = listing{}
		for o := range c.ListObjectsIter(ctx, b.name, which) {
			if o.Err != nil {
				return o.Err
			}
			files[b.root+o.Key] = fmt.Sprint(o.Size, o.LastModified.UnixNano(), o.ETag, o.StorageClass)
		}
		return ctx.Err()
	})
	return files, err
}

func (b bucket) open(ctx context.Context, file string) (body io.ReadCloser, _ error) {
	err := b.inItsRegion(func(c *minio.Client) (err error) {
		body, _, _, err = minio.Core{Client: c}.GetObject(ctx, b.name, b.key(file), minio.GetObjectOptions{})
		return err
	})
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
	content := &watchedReader{Reader: r}
	var err error
	return b.inItsRegion(func(c *minio.Client) error {
		if !content.wasRead { // A second upload would store only the rest. S3 refuses a wrong region before the first part.
			_, err = c.PutObject(ctx, b.name, b.key(file), content, -1, minio.PutObjectOptions{PartSize: uploadPart, SendContentMd5: true})
		}
		return err
	})
}

// watchedReader notes whether anybody has begun to read it, and whether a read has failed.
type watchedReader struct {
	io.Reader
	wasRead, hasFailed bool
}

func (r *watchedReader) Read(p []byte) (int, error) {
	r.wasRead = true
	n, err := r.Reader.Read(p)
	r.hasFailed = r.hasFailed || err != nil && err != io.EOF
	return n, err
}

// remove names no version. So a bucket with versioning keeps the file, which protects it from a compromised machine.
func (b bucket) remove(ctx context.Context, file string) error {
	return b.inItsRegion(func(c *minio.Client) error {
		return c.RemoveObject(ctx, b.name, b.key(file), minio.RemoveObjectOptions{})
	})
}
