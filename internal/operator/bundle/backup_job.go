package bundle

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// MinKeep is the shortest retention of backups, which is longer than any round of them takes.
const MinKeep = 24 * time.Hour

// BackupJob describes the job that backs up a machine's node. It has no key for the node: the machine makes that itself.
type BackupJob struct {
	// Place is a directory of the machine, or s3://BUCKET[/PREFIX].
	Place string `yaml:"place"`
	// Keep is the retention. With 0, the job deletes nothing.
	Keep time.Duration `yaml:"keep,omitempty"`
	// Fingerprint is that of the topology.
	Fingerprint string `yaml:"fingerprint,omitempty"`
	// Credentials has the variables for S3, as lines of NAME=VALUE.
	Credentials string `yaml:"credentials,omitempty"`
}

func (j *BackupJob) check() error {
	if j == nil {
		return nil
	}
	if err := CheckPlace(j.Place); err != nil {
		return fmt.Errorf("the place of the backups %w", err)
	}
	if j.Keep != 0 && j.Keep < MinKeep {
		return errors.New("the retention of the backups must be at least 1d")
	}
	return CheckCredentials(j.Credentials)
}

var (
	s3Form         = lazy.Regexp(`^s3://([a-z0-9][a-z0-9.-]*)(/[\w.@+-]+)*/?$`)
	credentialForm = lazy.Regexp(`^(AWS_[A-Z0-9_]+|SSL_CERT_(FILE|DIR)|(HTTPS?|NO)_PROXY)=`)
)

// Bucket returns the bucket of a place on S3, or "" for any other place.
func Bucket(place string) string {
	if m := s3Form().FindStringSubmatch(place); m != nil {
		return m[1]
	}
	return ""
}

// closedFolders cannot take backups: the job's unit hides them, or they belong to the system or to another process.
var closedFolders = []string{
	"/boot", "/dev", "/etc", "/home", "/proc", "/root", "/run", "/sys", "/tmp", "/usr", "/var/tmp", "/var/lib/dsv", BrokerDataDir,
}

// CheckPlace reports why a job cannot write its backups to a place. The error is worded to follow the place's name.
func CheckPlace(place string) error {
	if Bucket(place) != "" {
		return nil
	}
	dir := strings.TrimSuffix(place, "/")
	if !plainPath(dir) || path.Clean(dir) != dir {
		return fmt.Errorf("must be an absolute path or s3://BUCKET/PREFIX, of letters, digits and . _ @ + -, and not %q", place)
	}
	for _, closed := range closedFolders {
		if strings.HasPrefix(dir+"/", closed+"/") {
			return fmt.Errorf("must not lie in %s, where the job cannot write: mount a share below /mnt or /srv", closed)
		}
	}
	return nil
}

// CheckCredentials refuses a text that sets anything but the variables for S3. The error quotes nothing of it.
func CheckCredentials(text string) error {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") && !credentialForm().MatchString(line) {
			return fmt.Errorf("line %d of the credentials for S3 must be like AWS_NAME=VALUE, without the word export", i+1)
		}
	}
	return nil
}
