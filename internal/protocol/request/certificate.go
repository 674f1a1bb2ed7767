package request

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// CertificateExpiry returns the earliest notAfter of the X.509 certificates in a value, or the zero Time if it has none.
// They may be PEM among other text, PEM in the fields of a JSON object, or DER.
func CertificateExpiry(value dsv.Secret) dsv.Time {
	found := certificates(value)
	if len(found) == 0 {
		return dsv.Time{}
	}
	first := slices.MinFunc(found, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	return dsv.Time{Time: first.NotAfter}
}

var (
	pemBegin = []byte("-----BEGIN CERTIFICATE-----")
	pemEnd   = []byte("-----END CERTIFICATE-----")
)

func certificates(value dsv.Secret) (found []*x509.Certificate) {
	if !bytes.Contains(value.Reveal(), pemBegin) {
		found, _ = x509.ParseCertificates(value.Reveal()) // Most values are not certificates.
		return found
	}
	fields, err := dotenv.Fields(value, func(string) bool { return true })
	if err != nil {
		return inPEM(value.Reveal())
	}
	for _, field := range fields {
		found = append(found, inPEM(field.Reveal())...)
		field.Wipe()
	}
	return found
}

// inPEM decodes only certificates, so that it makes no copy of a private key beside them.
func inPEM(text []byte) (found []*x509.Certificate) {
	for _, rest := range bytes.Split(text, pemBegin)[1:] {
		body, _, _ := bytes.Cut(rest, pemEnd)
		block, _ := pem.Decode(slices.Concat(pemBegin, body, pemEnd))
		if block == nil {
			continue
		}
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			found = append(found, cert)
		}
	}
	return found
}
