package transfer

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// kubernetesKey matches the keys that a Secret can have, which do not begin with two dots.
var kubernetesKey = lazy.Regexp(`^\.?[\w-][\w.-]{0,251}$`)

// EncodeKubernetes returns the secrets as one Kubernetes Secret, with the keys and the type that an import has found.
func (all Secrets) EncodeKubernetes(to dotenv.Dialect, attrs map[string]Attributes) ([]byte, error) {
	var data []dotenv.Variable
	var faults []dsv.Fault
	types := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		key := dsv.Unescape(name)
		if !kubernetesKey().MatchString(key) {
			faults = append(faults, dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: "cannot be a key of a Kubernetes Secret"})
		}
		if secretType := attrs[name].Labels.Get(secretfile.KubernetesTypeLabel); secretType != "" {
			types[secretType] = true
		}
		data = append(data, dotenv.Variable{Name: key, Value: all[name]})
	}
	if len(faults) > 0 {
		return nil, exportRefusal(faults)
	}
	secretType := strings.Join(slices.Sorted(maps.Keys(types)), " and ")
	if len(types) > 1 {
		return nil, dsv.Invalid("", "the secrets come from Kubernetes Secrets of the types "+secretType+
			", so nothing was exported. Choose those of one with --only or --except")
	}
	return to.Secret(secretType, data), nil
}
