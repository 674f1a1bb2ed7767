package secretfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	spelling "github.com/dsvault/dsv/internal/base/parse"
)

// These are the members that each tool prints, in its current and earlier releases. Any other member may say that a
// value is encoded, encrypted or meant for one environment only.
var (
	awsSecretMembers    = strings.Fields(`ARN Name VersionId SecretBinary SecretString VersionStages CreatedDate ResponseMetadata`)
	awsParameterMembers = strings.Fields(`Name Type Value Version Selector SourceResult LastModifiedDate ARN DataType
		KeyId LastModifiedUser Description AllowedPattern Labels Tier Policies`)
	googleMembers     = strings.Fields(`name payload/data payload/dataCrc32c`)
	keyVaultMembers   = strings.Fields(`id name value attributes contentType kid managed tags previousVersion`)
	appServiceMembers = strings.Fields(`name value slotSetting type`)
	dopplerMembers    = strings.Fields(`raw computed note rawVisibility computedVisibility rawValueType computedValueType`)

	infisicalExportMembers = strings.Fields(`key value workspace type _id secretPath tags comment Etag
		skipMultilineEncoding secretValueHidden`)
	infisicalAPIMembers = strings.Fields(`secretKey secretValue id _id workspace environment version type secretComment
		secretReminderNote secretReminderRepeatDays skipMultilineEncoding createdAt updatedAt actor isRotatedSecret
		rotationId secretPath secretValueHidden secretMetadata metadata tags`)
)

// vaultMembers returns the members that each response of Vault has, followed by data.
func vaultMembers(data ...string) []string {
	return append(strings.Fields(`request_id lease_id lease_duration renewable warnings auth wrap_info mount_type`), data...)
}

// unknownMember returns the name of the first member of an object that none of the paths has, or nil. prefix is the
// path of the object, with its final slash.
func unknownMember(object *yaml.Node, prefix string, known []string) *yaml.Node {
	for pair := range slices.Chunk(object.Content, 2) {
		path := prefix + pair[0].Value
		if slices.Contains(known, path) {
			continue
		}
		isBelow := func(other string) bool { return strings.HasPrefix(other, path+"/") }
		if pair[1].Kind != yaml.MappingNode || !slices.ContainsFunc(known, isBelow) {
			return pair[0]
		}
		if name := unknownMember(pair[1], path+"/", known); name != nil {
			return name
		}
	}
	return nil
}

// firstUnknown returns the first part of an output that its tool does not print, with a description, or else nil.
// It skips items without a value, which have a clearer fault.
func (w *walker) firstUnknown(a *toolOutput) (_ *yaml.Node, what string) {
	if a.envelope != nil {
		if name := unknownMember(a.envelope, "", append(slices.Clip(a.envelopeMembers), a.itemsKey)); name != nil {
			return name, w.describeMember(name)
		}
	}
	for _, item := range a.items {
		if !a.hasValue(item) {
			continue
		}
		if name := unknownMember(item.value, "", a.members); name != nil {
			return name, w.describeMember(name)
		}
		if kind := lookup(item.value, a.kind); isGiven(kind) && !a.kinds().MatchString(kind.Value) {
			return kind, "the type of an item"
		}
	}
	return nil, ""
}

// describeMember describes a member for a message.
// It shows no name from YAML, where a missing quote can turn a part of a value into a name.
func (w *walker) describeMember(name *yaml.Node) string {
	if w.format.Syntax() != JSON {
		return "a member"
	}
	return fmt.Sprintf("the member %.40q", name.Value)
}

// refineInfisical refuses a personal override, which only the exporting user has.
func refineInfisical(f *Field, item *yaml.Node) {
	if kind := lookup(item, "type"); kind != nil && kind.Value == "personal" {
		f.Fault = "is a personal override, and not the shared value: run infisical export with --secret-overriding=false"
	}
}

// refineKeyVault makes a due date of the expiry, since Key Vault goes on serving an expired secret. It also notes a
// value that az keyvault secret download would convert.
func refineKeyVault(f *Field, item *yaml.Node) {
	if encoding := lookup(item, "tags/file-encoding"); isGiven(encoding) && encoding.Value != "utf-8" && encoding.Value != "ascii" {
		f.Note = fmt.Sprintf("has the file-encoding %.20q, and is stored as it is shown. "+
			"For the file itself, store what az keyvault secret download writes", encoding.Value)
	}
	for _, path := range []string{"attributes/expires", "attributes/exp"} { // The REST API has the second, in seconds.
		expires := lookup(item, path)
		if !isGiven(expires) {
			continue
		}
		if seconds, err := strconv.ParseInt(expires.Value, 10, 64); err == nil {
			f.Attributes.Due.Time = time.Unix(seconds, 0).UTC()
		} else if due, err := spelling.Timestamp(expires.Value); err == nil {
			f.Attributes.Due.Time = due.UTC()
		} else {
			f.Fault = "has an expiry that is not like 2027-01-31T12:00:00Z: run the tool again"
		}
	}
}
