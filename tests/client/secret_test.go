package client_test

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
)

func TestEncodingsMaskASecret(t *testing.T) {
	var b bytes.Buffer
	for _, e := range []interface{ Encode(any) error }{json.NewEncoder(&b), yaml.NewEncoder(&b), gob.NewEncoder(&b)} {
		b.Reset()
		err := e.Encode(struct{ Value dsv.Secret }{dsv.SecretOf([]byte("hunter2"))})
		if err != nil || !bytes.Contains(b.Bytes(), []byte("[secret]")) || bytes.Contains(b.Bytes(), []byte("hunter2")) {
			t.Errorf("%T wrote %q, %v", e, b.Bytes(), err)
		}
	}
}
