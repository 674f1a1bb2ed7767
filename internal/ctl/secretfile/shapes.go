package secretfile

import (
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// shape is the JSON or YAML in which another tool prints secrets. An item is the object for one secret. A document
// is an item, a list of items, or an envelope around either. A path names a member, with / between its levels.
type shape struct {
	tool string
	get  string // the command that prints the values

	has             []string // paths that each item has, which distinguish it from the user's own objects
	only            []string // if it is set, an item has no other members
	signature       string   // one more such path, whose text must match pattern
	pattern         func() *regexp.Regexp
	inList          bool     // an item counts only in a list or an envelope, since it is too generic to recognize by itself
	keyed           bool     // the items are the members of an object, and have their names from that
	envelopes       []string // members of a document that hold the items
	envelopeMembers []string // what else an envelope may have

	members []string // the paths of all that the tool prints in an item with a value
	kind    string   // the path of an item's type, whose text must match kinds if it is there
	kinds   func() *regexp.Regexp

	name     string // the path of the name; without it, the name is the group of pattern
	value    string // the path of the value
	base64   string // the path of the value if it is in base64
	checksum string // the path of its CRC-32C
	fields   string // the path of an object of which each member is a secret, in the place of name and value
	objects  bool   // a value that is a JSON object has fields

	// refine applies what the other members of an item say about its value.
	refine func(f *Field, item *yaml.Node)
}

var (
	parameterType      = lazy.Regexp(`^(?:String|SecureString|StringList)$`)
	infisicalType      = lazy.Regexp(`^(?:shared|personal|)$`)
	awsEnvelopeMembers = []string{"NextToken", "Errors", "InvalidParameters", "ResponseMetadata"}

	// incompleteMembers are the members of an envelope that indicate that secrets are missing from it.
	incompleteMembers = append([]string{"Errors", "InvalidParameters", "imports"}, pageMembers...)
	// pageMembers show that another answer follows.
	pageMembers = []string{"NextToken", "nextLink", "nextPageToken"}
)

// shapes are tried in this order.
var shapes = []*shape{
	{
		tool: "AWS Secrets Manager", get: "aws secretsmanager get-secret-value or batch-get-secret-value",
		has: []string{"Name"}, signature: "ARN", pattern: lazy.Regexp(`^arn:aws[\w-]*:secretsmanager:`),
		envelopes: []string{"SecretValues", "SecretList"}, envelopeMembers: awsEnvelopeMembers,
		name: "Name", value: "SecretString", base64: "SecretBinary", objects: true, members: awsSecretMembers,
	},
	{
		tool: "AWS Secrets Manager", has: []string{"Name", "SecretString"}, // as --query leaves it
		envelopes: []string{"SecretValues"}, envelopeMembers: awsEnvelopeMembers,
		name: "Name", value: "SecretString", objects: true, members: awsSecretMembers,
	},
	{
		tool: "AWS Parameter Store", get: "aws ssm get-parameters-by-path --with-decryption",
		has: []string{"Name"}, signature: "Type", pattern: parameterType, inList: true,
		envelopes: []string{"Parameter", "Parameters"}, envelopeMembers: awsEnvelopeMembers,
		name: "Name", value: "Value", members: awsParameterMembers,
	},
	{
		tool: "AWS Parameter Store", has: []string{"Name", "Value"}, signature: "Type", pattern: parameterType, // as --query leaves it
		name: "Name", value: "Value", members: awsParameterMembers,
	},
	{
		tool: "AWS Parameter Store", has: []string{"Name", "Value"}, inList: true, // as --query leaves it
		envelopes: []string{"Parameter", "Parameters"}, envelopeMembers: awsEnvelopeMembers,
		name: "Name", value: "Value", members: awsParameterMembers, kind: "Type", kinds: parameterType,
	},
	{
		tool: "Google Secret Manager", get: "gcloud secrets versions access latest --secret NAME --format json",
		signature: "name", pattern: lazy.Regexp(`^projects/[^/]+/(?:locations/[^/]+/)?secrets/([^/]+)(?:/versions/[^/]+)?$`),
		envelopes: []string{"secrets", "versions"}, envelopeMembers: []string{"nextPageToken", "totalSize"},
		base64: "payload/data", checksum: "payload/dataCrc32c", members: googleMembers,
	},
	{
		tool: "Azure Key Vault", get: "az keyvault secret show --vault-name VAULT --name NAME",
		signature: "id", pattern: lazy.Regexp(`^https://[^/]+\.vault\.[^/]+/secrets/([^/]+)(?:/[^/]*)?$`),
		envelopes: []string{"value"}, envelopeMembers: []string{"nextLink"},
		value: "value", members: keyVaultMembers, refine: refineKeyVault,
	},
	{
		tool: "Azure App Service", get: "az webapp config appsettings list",
		has: []string{"name", "value", "slotSetting"}, inList: true,
		name: "name", value: "value", members: appServiceMembers,
	},
	{
		tool: "Doppler", get: "doppler secrets download --no-file --format json",
		has: []string{"computed", "computedVisibility"}, keyed: true,
		envelopes: []string{"secrets"}, envelopeMembers: []string{"success"},
		value: "computed", members: dopplerMembers,
	},
	{
		tool: "Doppler", has: []string{"computed"}, only: []string{"computed", "raw", "note"}, keyed: true, // older releases
		envelopes: []string{"secrets"}, envelopeMembers: []string{"success"},
		value: "computed", members: dopplerMembers,
	},
	{
		tool: "Infisical", get: "infisical export --format json",
		has: []string{"key", "value"}, inList: true,
		name: "key", value: "value", members: infisicalExportMembers,
		kind: "type", kinds: infisicalType, refine: refineInfisical,
	},
	{
		tool: "Infisical", get: "infisical export --format json",
		has: []string{"secretKey", "secretValue"}, inList: true,
		envelopes: []string{"secrets"}, envelopeMembers: []string{"imports"},
		name: "secretKey", value: "secretValue", members: infisicalAPIMembers,
		kind: "type", kinds: infisicalType, refine: refineInfisical,
	},
	{
		tool: "Vault or OpenBao", get: "bao kv get -format=json of a live version",
		has: []string{"data/data", "data/metadata/version", "data/metadata/destroyed"}, fields: "data/data",
		members: vaultMembers("data/data", "data/metadata"),
	},
	{
		tool: "Vault or OpenBao", get: "bao kv get -format=json of a live version", // as jq .data leaves it
		has: []string{"data", "metadata/version", "metadata/destroyed"}, fields: "data",
		members: []string{"data", "metadata"},
	},
	{
		tool: "Vault or OpenBao", get: "bao kv get -format=json", // for the metadata of an entry
		has: []string{"lease_duration", "data/current_version", "data/versions"}, fields: "data/data",
	},
	{
		tool: "Vault or OpenBao", get: "bao kv get -format=json", // for version 1 of KV
		has: []string{"lease_duration", "renewable", "data"}, fields: "data",
		members: vaultMembers("data"),
	},
}
