package vault

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// readMetadata is GET {mount}/metadata/*.
func (c *call) readMetadata() error {
	data, err := c.metadataOf(c.Path)
	if err != nil {
		return err
	}
	return c.reply(data)
}

func (c *call) metadataOf(path dsv.Path) (object, error) {
	m, entries, err := c.Gateway.Secrets.Entries(c.Context(), c.Session, path)
	if err != nil {
		return nil, err
	}
	if err := c.checkOwner(path.String(), m.Labels); err != nil {
		return nil, err
	}
	versions := make(map[uint64]versionState, len(entries))
	for _, e := range entries {
		versions[e.Version.Version] = stateOf(e)
	}
	return describeMetadata(m, versions), nil
}

func describeMetadata(m dsv.Metadata, versions map[uint64]versionState) object {
	data := describeLimits(m.Limits)
	data["versions"] = versions
	data["current_version"] = m.LastVersion
	data["oldest_version"] = m.OldestVersion
	data["current_metadata_version"] = m.Revision
	data["created_time"] = timestamp(m.Created)
	data["updated_time"] = timestamp(m.Updated)
	data["custom_metadata"] = customMetadata(m.Labels)
	return data
}

// writeMetadata is POST and PATCH {mount}/metadata/*.
func (c *call) writeMetadata() error {
	body, err := c.readParams(maxParams)
	if err != nil {
		return err
	}
	merge := c.Route.Method == patch
	change := dsv.MetadataChange{LimitsChange: limitsChange(body)}
	if custom := body.get("custom_metadata"); custom.given() {
		change.ReplaceLabels = !merge || custom.isNull()
		if change.Labels, err = labelsOf(body.object("custom_metadata"), merge); err != nil {
			return err
		}
	}
	empty := change == dsv.MetadataChange{}
	change.IfExists = merge
	if body.has("metadata_cas") {
		change.IfRevision = new(uint64(body.integer("metadata_cas")))
	}
	if body.err != nil {
		return body.err
	}
	if empty {
		return c.replyEmpty()
	}
	if err := c.omitUnchangedAllowance(&change); err != nil {
		return err
	}
	_, err = c.write(dsv.Op{Kind: dsv.OpSetMetadata, Metadata: &change})
	switch {
	case isAbsent(err):
		return c.nothingToPatch()
	case dsv.CodeOf(err) == dsv.CodeRevisionMismatch:
		return dsv.E(dsv.KindPrecondition, dsv.CodeRevisionMismatch,
			"metadata check-and-set parameter does not match the current version")
	case err != nil:
		return err
	}
	if change.CASRequired != nil && !*change.CASRequired && c.mountRequiresCAS() {
		c.warn(`"cas_required" set to false, but is mandated by backend config. This value will be ignored.`)
	}
	return c.replyEmpty()
}

// omitUnchangedAllowance rewrites a change that repeats the secret's [dotenv.AllowLoaderLabel] so that it leaves that
// label alone, and needs no right for it. Vault's clients send all labels with each change.
func (c *call) omitUnchangedAllowance(change *dsv.MetadataChange) error {
	if !dotenv.AllowsLoader(change.Labels) {
		return nil
	}
	secret, err := c.Gateway.Secrets.Presence(c.Context(), c.Session, routeVerbs(c.Call), c.Path)
	if err != nil || !dotenv.AllowsLoader(secret.Labels) {
		return err
	}
	labels := change.Labels.Map()
	for name := range customMetadata(secret.Labels) {
		if _, isGiven := labels[name]; change.ReplaceLabels && !isGiven {
			labels[name] = "" // That removes it.
		}
	}
	delete(labels, dotenv.AllowLoaderLabel)
	change.ReplaceLabels = false
	change.Labels, err = dsv.LabelsOf(labels)
	return err
}

// customMetadata returns labels as Vault shows them: null if there are none.
func customMetadata(labels dsv.Labels) map[string]string {
	custom := labels.Map()
	delete(custom, droppedMountLabel)
	if len(custom) == 0 {
		return nil
	}
	return custom
}

// labelsOf reads custom metadata, and refuses it in Vault's words. With merge, a null removes a label.
func labelsOf(custom jsonNode, merge bool) (dsv.Labels, error) {
	refuse := func(format string, args ...any) (dsv.Labels, error) {
		return dsv.Labels{}, invalid("%s", formatErrorList("custom_metadata validation failed: "+fmt.Sprintf(format, args...)))
	}
	if len(custom.members) > dsv.MaxLabels {
		return refuse("payload must contain at most %d keys, provided %d", dsv.MaxLabels, len(custom.members))
	}
	labels := map[string]string{}
	for _, m := range custom.members {
		value, isScalar := m.value.scalar()
		removes := merge && m.value.isNull()
		switch {
		case m.name == "" || len(m.name) > dsv.MaxLabelName:
			return refuse("length of key %q is %d but must be 0 < len(key) <= %d", m.name, len(m.name), dsv.MaxLabelName)
		case !isScalar:
			return refuse("value for key %q is not a string", m.name)
		case value == "" && !removes || len(value) > dsv.MaxLabelValue:
			return refuse("length of value for key %q is %d but must be 0 < len(value) <= %d",
				m.name, len(value), dsv.MaxLabelValue)
		case strings.ContainsFunc(m.name, unicode.IsControl):
			return refuse("key %q contains unprintable characters", m.name)
		case strings.ContainsFunc(value, unicode.IsControl):
			return refuse("value for key %q contains unprintable characters", m.name)
		}
		labels[m.name] = value
	}
	return dsv.LabelsOf(labels)
}
