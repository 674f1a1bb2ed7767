package extract_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The service here only serves objects, which is all that an extraction asks of it.
func TestFromS3(t *testing.T) {
	var set extract.Set
	objects := fstest.MapFS{}
	upload := func(file string) string {
		name := "bucket/" + filepath.Base(file)
		objects[name] = &fstest.MapFile{Data: crypt.Must(os.ReadFile(file)), ModTime: time.Now()}
		return "s3://" + name
	}
	inBubble(t, core.Options{}, func(s *site) {
		full := s.backUp(1)[0]
		upload(full)
		s.put("app:DB", "value")
		files := s.backUp(2, 3)
		set = s.set(upload(s.backUpOn(1, full)), upload(files[0]), upload(files[1]))
	})
	service := httptest.NewServer(http.FileServerFS(objects))
	defer service.Close()
	t.Setenv("AWS_ENDPOINT_URL_S3", service.URL)
	t.Setenv("AWS_REGION", "test")
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")

	set.Warn = t.Errorf
	got, _, err := set.Secret(t.Context(), pathOf("app:DB"), 0)
	if err != nil || string(got.Value.Reveal()) != "value" {
		t.Errorf("%q, %v", got.Value.Reveal(), err)
	}
}
