package backup

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/dsvault/dsv/internal/recovery"
)

// archiveClasses are the storage classes whose objects cannot be read.
var archiveClasses = []string{"GLACIER", "DEEP_ARCHIVE"}

func isArchived(err error) bool { return minio.ToErrorResponse(err).Code == "InvalidObjectState" }

// MissingRule returns why expired backups would stay in a place on S3, or "".
func MissingRule(ctx context.Context, place string) (recovery.Leftover, error) {
	p, err := storageOf(place)
	b, isBucket := p.(bucket)
	if err != nil || !isBucket {
		return "", err
	}
	dir := dirOf(place)
	files, err := b.list(ctx, dir)
	if err != nil {
		return "", err
	}
	return b.missingRule(ctx, dir, entriesIn(dir, files.names()), false), nil
}

// missingRule returns the lifecycle rule without which expired backups stay in dir, or "". entries are the backups
// there, and hasArchived says that some of them are archived.
func (b bucket) missingRule(ctx context.Context, dir string, entries []entry, hasArchived bool) recovery.Leftover {
	var expiresVersions, expiresFiles bool
	for _, rule := range b.rulesFor(ctx, dir) {
		old := rule.NoncurrentVersionExpiration
		expiresVersions = expiresVersions || !old.IsDaysNull() && old.NewerNoncurrentVersions == 0 // Each file has only one.
		expiresFiles = expiresFiles || !rule.Expiration.IsDaysNull()
		hasArchived = hasArchived || slices.Contains(archiveClasses, rule.Transition.StorageClass)
	}
	switch {
	case !expiresVersions && b.keepsVersions(ctx, entries):
		return recovery.OldVersions
	case !expiresFiles && hasArchived:
		return recovery.Archived
	}
	return ""
}

// rulesFor returns the lifecycle rules that apply to all files in dir. A rule that the job may not read does not count.
func (b bucket) rulesFor(ctx context.Context, dir string) []lifecycle.Rule {
	var all *lifecycle.Configuration
	err := b.inItsRegion(func(c *minio.Client) (err error) {
		all, err = c.GetBucketLifecycle(ctx, b.name)
		return err
	})
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(all.Rules, func(rule lifecycle.Rule) bool {
		filter := rule.RuleFilter
		prefix := cmp.Or(rule.Prefix, filter.Prefix, filter.And.Prefix)
		filter.Prefix, filter.And.Prefix = "", ""
		return rule.Status != "Enabled" || !filter.IsNull() || !strings.HasPrefix(b.key(dir), prefix)
	})
}

// keepsVersions reports whether a delete leaves the content in the bucket. Many jobs may not ask for the bucket's
// settings, but they can see whether their newest backup has a version.
func (b bucket) keepsVersions(ctx context.Context, entries []entry) (keeps bool) {
	_ = b.inItsRegion(func(c *minio.Client) error {
		versioning, err := c.GetBucketVersioning(ctx, b.name)
		keeps = versioning.Status != ""
		if err == nil || len(entries) == 0 {
			return err
		}
		newest, err := c.StatObject(ctx, b.name, b.key(entries[len(entries)-1].file), minio.StatObjectOptions{})
		keeps = newest.VersionID != "" && newest.VersionID != "null"
		return err
	})
	return keeps
}
