package secretfile

import (
	"errors"

	"github.com/dsvault/dsv/internal/base/yamlfile"
)

func readYAML(text []byte, format Format) (Content, error) {
	roots, err := yamlfile.Documents(text)
	if fault, ok := errors.AsType[*yamlfile.Error](err); ok {
		return Content{}, &Error{fault.Line, fault.Cause}
	}
	return readDocuments(roots, len(text), format)
}
