package awscreds

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// Roots returns the system's CAs together with those in AWS_CA_BUNDLE, or nil if that is not set.
func Roots() (*x509.CertPool, error) {
	file := os.Getenv("AWS_CA_BUNDLE")
	if file == "" {
		return nil, nil
	}
	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(textfile.PEM(text)) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no certificate in PEM form", file)
	}
	return roots, nil
}

// serviceClient returns a client for one request to STS or SSO.
func serviceClient() (*http.Client, error) {
	roots, err := Roots()
	if err != nil {
		return nil, err
	}
	return &http.Client{Transport: &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		TLSClientConfig:   &tls.Config{RootCAs: roots},
		DisableKeepAlives: true,
	}}, nil
}

// stsEndpoint returns the address of STS, or "" for Amazon's. AWS_ENDPOINT_URL applies to all services, and MinIO does
// serve both at one address. Amazon's S3 does not, so it never gets a pod's token.
func stsEndpoint() string {
	if own := os.Getenv("AWS_ENDPOINT_URL_STS"); own != "" {
		return own
	}
	if shared := os.Getenv("AWS_ENDPOINT_URL"); !isAmazonS3(shared) {
		return shared
	}
	return ""
}

func isAmazonS3(endpoint string) bool {
	u, err := url.Parse(strings.ToLower(endpoint))
	if err != nil {
		return false
	}
	service, atAmazon := strings.CutSuffix(strings.TrimSuffix(u.Hostname(), ".cn"), ".amazonaws.com")
	labels := strings.Split(service, ".")
	isS3 := func(label string) bool { return label == "s3" || strings.HasPrefix(label, "s3-") }
	// A load balancer has a name of its owner's choice.
	return atAmazon && slices.ContainsFunc(labels, isS3) && !slices.Contains(labels, "elb")
}
