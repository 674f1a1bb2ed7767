package bundle

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func example() *Bundle {
	return &Bundle{
		Manifest: Manifest{Format: format, Host: "m1", KeeperPort: 8410},
		Folders:  map[Role]Folder{Keeper: {CAFile: []byte("ca"), CertFile: []byte("cert"), KeyFile: []byte("key")}},
	}
}

func TestDamageIsRefusedOrHarmless(t *testing.T) {
	whole := crypt.Must(example().Encode())
	if b, err := Decode(bytes.NewReader(whole)); err != nil || !reflect.DeepEqual(b, example()) {
		t.Fatalf("%+v, %v", b, err)
	}
	for i := 0; i < len(whole); i += 8 {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{whole[:i], flipped} {
			if b, err := Decode(bytes.NewReader(damaged)); err == nil && !reflect.DeepEqual(b, example()) {
				t.Fatalf("damage at byte %d gives %+v", i, b)
			}
		}
	}
}

func TestDecodeRefuses(t *testing.T) {
	for _, c := range []struct{ name, content, want string }{
		{"keeper/../../passwd", "x", "does not belong"},
		{"/keeper/x", "x", "does not belong"},
		{"keeper/..", "x", "does not belong"},
		{"keeper/tls.key", "", "lacks tls.key"},
		{manifestFile, "format: 2", "has format 2"},
		{manifestFile, "format: 1", "lacks keeper_port"},
		{manifestFile, `{format: 1, data_dir: "/srv\nUser=root"}`, "data_dir"},
		{manifestFile, `{format: 1, data_dir: /srv/..}`, "data_dir"},
	} {
		files := crypt.Must(unpack(crypt.Must(example().Encode())))
		files[c.name] = []byte(c.content)
		if _, err := Decode(bytes.NewReader(crypt.Must(pack(files)))); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if _, err := Decode(bytes.NewReader(make([]byte, MaxSize+1))); err != errTooLarge {
		t.Error(err)
	}
}
