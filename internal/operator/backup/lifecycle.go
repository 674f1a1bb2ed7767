package backup

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/dsvault/dsv/internal/recovery"
)

// archiveClasses are the storage classes whose objects cannot be read.
var archiveClasses = []string{"GLACIER", "DEEP_ARCHIVE"}

func isArchived(err error) bool { return minio.ToErrorResponse(err).Code == "InvalidObjectState" }

// harmlessDays is the age beyond which a node no longer has a segment of its audit log, with the default audit.keep.
const harmlessDays = 400

// MissingRule returns what is wrong with the lifecycle rules of a place on S3, or "". keep is the job's retention.
func MissingRule(ctx context.Context, place string, keep time.Duration) (recovery.Leftover, error) {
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
	return b.missingRule(ctx, dir, entriesIn(dir, files.names()), keep, false), nil
}

// missingRule returns what is wrong with the lifecycle rules for dir, or "". entries are the backups there, and
// hasArchived says that some of them are archived.
func (b bucket) missingRule(
	ctx context.Context, dir string, entries []entry, keep time.Duration, hasArchived bool,
) recovery.Leftover {
	backups := dir
	if len(entries) > 0 {
		backups += entries[len(entries)-1].stem + "-"
	}
	var expiresVersions, expiresFiles bool
	for _, rule := range b.enabledRules(ctx) {
		if agesSegments(rule) && strings.HasPrefix(b.key(dir+segmentFolderPrefix), prefixOf(rule)) {
			return recovery.AuditAges
		}
		if hasConditions(rule) || !strings.HasPrefix(b.key(backups), prefixOf(rule)) {
			continue
		}
		old := rule.NoncurrentVersionExpiration
		expiresVersions = expiresVersions || !old.IsDaysNull() && old.NewerNoncurrentVersions == 0 // Each file has only one.
		expiresFiles = expiresFiles || !rule.Expiration.IsDaysNull()
		hasArchived = hasArchived || archives(rule)
	}
	switch {
	case keep == 0:
	case !expiresVersions && b.keepsVersions(ctx, entries):
		return recovery.OldVersions
	case !expiresFiles && hasArchived:
		return recovery.Archived
	}
	return ""
}

// enabledRules returns the bucket's lifecycle rules. A rule that the job may not read does not count.
func (b bucket) enabledRules(ctx context.Context) []lifecycle.Rule {
	var all *lifecycle.Configuration
	err := b.inItsRegion(func(c *minio.Client) (err error) {
		all, err = c.GetBucketLifecycle(ctx, b.name)
		return err
	})
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(all.Rules, func(rule lifecycle.Rule) bool { return rule.Status != "Enabled" })
}

func prefixOf(rule lifecycle.Rule) string {
	return cmp.Or(rule.Prefix, rule.RuleFilter.Prefix, rule.RuleFilter.And.Prefix)
}

// hasConditions reports whether a rule applies to only some files below its prefix.
func hasConditions(rule lifecycle.Rule) bool {
	filter := rule.RuleFilter
	filter.Prefix, filter.And.Prefix = "", ""
	return !filter.IsNull()
}

func archives(rule lifecycle.Rule) bool {
	return slices.Contains(archiveClasses, rule.Transition.StorageClass)
}

// agesSegments reports whether a rule would archive or delete segments that new backups still need. They have no tags.
func agesSegments(rule lifecycle.Rule) bool {
	needsTags := !rule.RuleFilter.Tag.IsEmpty() || len(rule.RuleFilter.And.Tags) > 0
	archivesThem := archives(rule) && rule.Transition.Days <= harmlessDays
	deletesThem := !rule.Expiration.IsDaysNull() && rule.Expiration.Days <= harmlessDays
	return !needsTags && (archivesThem || deletesThem)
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
