package clustercmd

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
)

// extractedYAML returns secrets of a namespace, and of those below it, as the file that dsvctl secret import reads.
// The caller wipes it.
func extractedYAML(ns dsv.Namespace, secrets []extract.Secret) dsv.Secret {
	var text []byte
	for _, s := range secrets {
		name := strings.TrimLeft(strings.TrimPrefix(s.Path.String(), ns.String()), "/:")
		with := secretfile.Attributes{Properties: s.Properties, Labels: s.Labels}
		text = secretfile.AppendYAML(text, name, s.Value.Reveal(), with)
	}
	return dsv.SecretOf(text)
}
