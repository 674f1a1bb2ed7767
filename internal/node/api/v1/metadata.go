package v1

import (
	"encoding/json/jsontext"
	"maps"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/node/api"
)

// metadataSize is the room in a body for labels, or for the intervals of an imported version.
const metadataSize = 256 << 10

// metadata is GET …/secrets/{key}/metadata.
func (c call) metadata() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	m, err := c.Gateway.Secrets.Metadata(c.Context(), c.Session, c.Path, o)
	if err == nil {
		c.W.Header().Set("DSV-Level", strconv.FormatUint(uint64(m.Level), 10))
	}
	return c.replyWithPosition(m, err, m.Position, 0, isLocal(o))
}

// limits is GET …/limits.
func (c call) limits() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	l, err := c.Gateway.Secrets.Limits(c.Context(), c.Session, c.Path.NS, o)
	return c.replyWithPosition(l, err, l.Position, 0, isLocal(o))
}

// setLimits is PATCH …/limits.
func (c call) setLimits() error {
	m, err := c.writeMeta()
	if err != nil {
		return err
	}
	var change dsv.LimitsChange
	fields := limitFields(&change)
	fields["sync_mark"] = &change.SyncMark
	if err := c.jsonBody(0, intoVariables(fields)); err != nil {
		return err
	}
	l, err := c.Gateway.Secrets.SetLimits(c.Context(), c.Session, c.Path.NS, change, m)
	return c.replyWithPosition(l, err, l.Position, 0, false)
}

// listFilters reads the parameters that select secrets by their labels and expiry. It returns the selectors that
// o cannot hold.
func (c call) listFilters(o *dsv.ListOptions) (parse.Selectors, error) {
	plain, selectors, err := parse.ParseSelectors(lists.Map(c.query["label"], withAnyValue))
	if err != nil {
		return nil, dsv.Invalid("label", err.Error())
	}
	o.Labels, err = dsv.LabelsOf(plain)
	if err == nil && c.query.Has("expires_by") {
		o.ExpiresBy, err = c.timeParam("expires_by", parse.Future)
	}
	return selectors, err
}

// withAnyValue turns NAME=, which is how the Go client asks for any value, into a selector.
func withAnyValue(label string) string {
	name, value, found := strings.Cut(label, "=")
	if !found || value != "" {
		return label
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `"`
}

// optionField reads a field of an operation that most requests do not have.
func (r *opReader) optionField(d *decoder, name string) error {
	switch name {
	case "metadata":
		r.Metadata = new(dsv.MetadataChange)
		return d.object(name, intoVariables(metadataFields(r.Metadata)))
	case "import":
		r.Import = new(dsv.ImportedVersion)
		return d.object(name, intoVariables(importFields(r.Import)))
	case "if_unchanged_since":
		since, err := d.text(name)
		if err == nil && since == "" { // An empty string must not be mistaken for "no condition".
			return dsv.Invalid(name, "is empty")
		}
		r.IfUnchangedSince = since
		return err
	}
	return intoVariables(map[string]any{
		"moved_to":        &r.MovedTo,
		"if_last_version": &r.IfLastVersion,
		"sync_mark":       &r.SyncMark,
		"ignore_missing":  &r.IgnoreMissing,
		"json":            &r.JSON,
		"force":           &r.Force,
		"expires":         &r.Expires,
		"ttl_seconds":     &r.TTLSeconds,
		"no_expiry":       &r.NoExpiry,
		"due":             &r.Due,
	})(d, name)
}

// metadataField reads a field of PATCH …/metadata, whose body is the change itself.
func (r *opReader) metadataField(d *decoder, name string) error {
	if name == "if_unchanged_since" {
		return r.optionField(d, name)
	}
	return intoVariables(metadataFields(r.Metadata))(d, name)
}

func limitFields(c *dsv.LimitsChange) map[string]any {
	return map[string]any{"max_versions": &c.MaxVersions, "ttl_seconds": &c.TTLSeconds, "cas_required": &c.CASRequired, "no_destroy": &c.NoDestroy}
}

func metadataFields(c *dsv.MetadataChange) map[string]any {
	fields := map[string]any{
		"labels":         &c.Labels,
		"replace_labels": &c.ReplaceLabels,
		"if_revision":    &c.IfRevision,
		"if_exists":      &c.IfExists,
		"due":            &c.Due,
	}
	maps.Copy(fields, limitFields(&c.LimitsChange))
	return fields
}

func importFields(v *dsv.ImportedVersion) map[string]any {
	return map[string]any{
		"version":      &v.Version,
		"intervals":    &v.Intervals,
		"author":       &v.Author,
		"requested_at": &v.RequestedAt,
		"deleted_at":   &v.DeletedAt,
		"deleted_by":   &v.DeletedBy,
		"destroyed":    &v.Destroyed,
		"destroyed_at": &v.DestroyedAt,
		"destroyed_by": &v.DestroyedBy,
		"skipped":      (*count)(&v.Skipped),
		"amend":        &v.Amend,
		"last":         &v.Last,
		"exposure":     (*string)(&v.Exposure),
	}
}

// count is a number that may be 0, unlike a version.
type count uint64

// variable reads a field into a variable of one of the types that options have, or returns errUnknownField.
func (d *decoder) variable(name string, variable any) (err error) {
	var n uint64
	switch v := variable.(type) {
	case *bool:
		*v, err = d.bool(name)
	case **bool:
		*v = new(bool)
		**v, err = d.bool(name)
	case *count:
		n, err = d.uint(name, 0)
		*v = count(n)
	case *int64:
		n, err = d.uint(name, 0)
		*v = int64(n)
	case **int64:
		n, err = d.uint(name, 0)
		*v = new(int64(n))
	case **uint64:
		n, err = d.uint(name, 0)
		*v = &n
	case *dsv.Time:
		*v, err = d.time(name)
	case **dsv.Time:
		*v = new(dsv.Time)
		**v, err = d.time(name)
	case *dsv.Labels:
		*v, err = d.labels(name)
	case *[]dsv.Interval:
		*v, err = d.intervals(name)
	default:
		err = errUnknownField
	}
	return err
}

// time reads a time, or null for the zero one.
func (d *decoder) time(field string) (t dsv.Time, _ error) {
	if d.in.PeekKind() == jsontext.KindNull {
		return t, d.token(field)
	}
	text, err := d.text(field)
	if err == nil {
		t.Time, err = parseTime(field, text)
	}
	return t, err
}

// labels reads an object of strings, in which null counts as "".
func (d *decoder) labels(field string) (dsv.Labels, error) {
	byName := map[string]string{}
	err := d.object(field, func(d *decoder, name string) (err error) {
		switch {
		case len(byName) == dsv.MaxLabels:
			return api.TooLarge(field, dsv.MaxLabels, "entries")
		case d.in.PeekKind() == jsontext.KindNull:
			byName[name] = ""
			return d.token(field)
		}
		byName[name], err = d.text(field)
		return err
	})
	if err != nil {
		return dsv.Labels{}, err
	}
	return dsv.LabelsOf(byName)
}

func (d *decoder) intervals(field string) (list []dsv.Interval, err error) {
	err = d.array(field, dsv.MaxImportedIntervals, func() error {
		var iv dsv.Interval
		err := d.object(field, intoVariables(map[string]any{
			"valid_from":   &iv.From,
			"valid_to":     &iv.To,
			"undeleted_by": &iv.UndeletedBy,
			"deleted_by":   &iv.DeletedBy,
		}))
		list = append(list, iv)
		return err
	})
	return list, err
}
