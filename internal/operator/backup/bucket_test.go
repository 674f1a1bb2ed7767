package backup

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7"
)

const bucketContent = "a backup"

// useBucket makes each kind of request, while AWS_REGION names another region than the bucket's.
func useBucket(t *testing.T, root string) {
	t.Setenv("AWS_REGION", "eu-west-1")
	file := root + "file"
	s, err := storageOf(root)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.put(t.Context(), file, writeContent); err != nil {
		t.Fatal(err)
	}
	if files, err := s.list(t.Context(), root); err != nil || !slices.Equal(files.names(), []string{file}) {
		t.Errorf("the list is %q, %v", files, err)
	}
	body, err := s.open(t.Context(), file)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if got, err := io.ReadAll(body); string(got) != bucketContent {
		t.Errorf("the file has %q, %v", got, err)
	}
	if err := s.remove(t.Context(), file); err != nil {
		t.Error(err)
	}
}

func writeContent(w io.Writer) error {
	_, err := io.WriteString(w, bucketContent)
	return err
}

func TestBucketInAnotherRegionOfARealService(t *testing.T) {
	if os.Getenv("DSV_TEST_S3") == "" {
		t.Skip("this needs a service: run make test-s3")
	}
	name := "far-" + strings.ToLower(rand.Text())
	s, err := openBucket(name)
	if err == nil {
		err = s.(bucket).MakeBucket(t.Context(), name, minio.MakeBucketOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	useBucket(t, "s3://"+name+"/")
}

// startRedirectingS3 imitates Amazon S3 with one file in eu-north-1. It redirects each request for which refuses is
// true, and counts the completed uploads.
func startRedirectingS3(t *testing.T, refuses func(*http.Request) bool) *atomic.Int32 {
	var uploads atomic.Int32
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch query := r.URL.Query(); {
		case refuses(r):
			w.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
			w.WriteHeader(http.StatusMovedPermanently)
			fmt.Fprint(w, "<Error><Code>PermanentRedirect</Code></Error>")
		case query.Has("uploads"):
			fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		case r.Method == http.MethodPut:
			if !strings.Contains(string(body), bucketContent) {
				t.Errorf("a part has %q", body)
			}
		case r.Method == http.MethodPost:
			uploads.Add(1)
			fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>far</Bucket></CompleteMultipartUploadResult>")
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		case query.Has("list-type"):
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>file</Key></Contents></ListBucketResult>")
		default:
			w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
			fmt.Fprint(w, bucketContent)
		}
	}))
	t.Cleanup(s3.Close)
	clearAWS(t)
	t.Setenv("AWS_ENDPOINT_URL_S3", s3.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "KEY")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return &uploads
}

func signedElsewhere(r *http.Request) bool {
	return !strings.Contains(r.Header.Get("Authorization"), "/eu-north-1/")
}

func TestBucketInAnotherRegion(t *testing.T) {
	uploads := startRedirectingS3(t, signedElsewhere)
	useBucket(t, "s3://far/")
	if uploads.Load() != 1 {
		t.Errorf("%d uploads were completed", uploads.Load())
	}
}

func TestAnUploadThatHasBegunIsNotRepeated(t *testing.T) {
	uploads := startRedirectingS3(t, func(r *http.Request) bool { return r.Method == http.MethodPut && signedElsewhere(r) })
	t.Setenv("AWS_REGION", "eu-west-1")
	s, err := openBucket("far")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.put(t.Context(), "s3://far/file", writeContent); err == nil || uploads.Load() > 0 {
		t.Errorf("%d uploads were completed, with the error %v", uploads.Load(), err)
	}
}
