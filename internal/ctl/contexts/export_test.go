package contexts

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"reflect"
	"strconv"
	"strings"
	"testing"
)

func someCA(t *testing.T) Certificates {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	all, err := x509.ParseCertificates(der)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestAnExportThatIsCutOffStaysEndToEnd(t *testing.T) {
	want := Export{Name: "prod", Fingerprint: strings.Repeat("12", 32), Addr: Addrs{"https://n1:8400", "[::1]:8400"}, CA: someCA(t)}
	text, err := want.Text()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ParseExport(text); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%+v, %v", got, err)
	}
	for size := range text {
		if got, err := ParseExport(text[:size]); err == nil && got.Fingerprint != want.Fingerprint {
			t.Errorf("%d bytes are read without the fingerprint", size)
		}
	}
}

func TestParseExportRefuses(t *testing.T) {
	const start = "name: prod\naddr: n1:8400\n"
	const login = start + "login:\n  provider: https://idp\n  client_id: "
	ca := string(someCA(t).encode())
	for _, c := range []struct{ text, want string }{
		{"", "name or addr is missing"},
		{"name: ../x\naddr: n1", "not a valid context"},
		{"name: x\naddr: http://n1", "address 1"},
		{"name: x\naddr: n1,https://n1@n2", "address 2"},
		{"name: x\naddr: \"n1\\e[2K\"", "address 1"},
		{"name: x\naddr: n\u0456", "address 1"},
		{"name: x\naddr: n" + strings.Repeat(",n", maxAddrs), "more than 64"},
		{start + "addr: n2", "given twice"},
		{start + "fingerprint:", "has no value"},
		{start + "fingerprint: ab", "64 characters"},
		{start + "ca: ca.crt", "is not a known key"},
		{start + "admin_token_file: t", "is not a known key"},
		{start + "ca_pem: ca.crt", "whole certificates"},
		{start + "ca_pem: " + strconv.Quote(strings.Repeat(ca, maxCertificates+1)), "1 to 16"},
		{start + "ca_pem: " + strconv.Quote(ca+strings.ReplaceAll(ca, "CERTIFICATE", "PRIVATE KEY")), "has a key"},
		{start + "login: {provider: 'http://idp', client_id: dsv}", "login.provider"},
		{start + "login: {provider: 'https://idp@other', client_id: dsv}", "login.provider"},
		{login + "a'b", "login.client_id"},
		{login + "dsv\n  scopes: [a b]", "login.scopes"},
		{login + "dsv\n  jwt_file: token", "is not a known key"},
		{login + "dsv\n  client_secret: s", "is not a known key"},
		{login + "dsv-e2e", "with a fingerprint"},
	} {
		if _, err := ParseExport([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.100q: %v, want %q", c.text, err, c.want)
		}
	}
}
