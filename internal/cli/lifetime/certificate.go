package lifetime

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/request"
)

// CertificateExpiry is [request.CertificateExpiry].
func CertificateExpiry(value dsv.Secret) dsv.Time { return request.CertificateExpiry(value) }
