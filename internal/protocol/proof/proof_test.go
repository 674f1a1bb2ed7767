package proof

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
)

type vectors struct {
	Cluster    string
	Signatures []struct {
		Label                         Label
		Seed, Key, Message, Signature unhex
		Fields                        []unhex
	}
	Stores []struct{ Seed, ID, Mask unhex }
}

type unhex []byte

func (u *unhex) UnmarshalText(text []byte) (err error) {
	*u, err = hex.DecodeString(string(text))
	return err
}

func golden(t *testing.T) (v vectors) {
	text, err := os.ReadFile("testdata/vectors.json")
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// The file was written by another program in another language.
func TestVectors(t *testing.T) {
	v := golden(t)
	seen := map[Label]bool{}
	for i, s := range v.Signatures {
		seen[s.Label] = true
		var fields [][]byte
		for _, f := range s.Fields {
			fields = append(fields, f)
		}
		if got := message(s.Label, v.Cluster, fields); !bytes.Equal(got, s.Message) {
			t.Errorf("%d %s: message %x", i, s.Label, got)
		}
		if got := Sign(ed25519.NewKeyFromSeed(s.Seed), s.Label, v.Cluster, fields...); !bytes.Equal(got, s.Signature) {
			t.Errorf("%d %s: signature %x", i, s.Label, got)
		}
		if !Verify(s.Key, s.Signature, s.Label, v.Cluster, fields...) {
			t.Errorf("%d %s: does not count", i, s.Label)
		}
		last := len(fields) - 1
		moved := append(slices.Clone(fields[:last]), fields[last][:1], fields[last][1:])
		if Verify(s.Key, s.Signature, s.Label+"x", v.Cluster, fields...) || Verify(s.Key, s.Signature, s.Label, v.Cluster+"x", fields...) ||
			Verify(s.Key, s.Signature, s.Label, v.Cluster, moved...) || Verify(s.Key, s.Signature, s.Label, v.Cluster, fields[:last]...) ||
			Verify(s.Key[1:], s.Signature, s.Label, v.Cluster, fields...) || Verify(s.Key, s.Signature[1:], s.Label, v.Cluster, fields...) ||
			Verify(v.Signatures[(i+1)%len(v.Signatures)].Key, s.Signature, s.Label, v.Cluster, fields...) {
			t.Errorf("%d %s: counts for something else", i, s.Label)
		}
	}
	for _, l := range []Label{Config, Join, Mark, Confirm, Backup, Hello, Prepare, Setting, Caller, Command, Answer} {
		if !seen[l] {
			t.Errorf("no vector of %s", l)
		}
	}
	for i, want := range v.Stores {
		s := NewStore(want.Seed)
		if !bytes.Equal(s.ID[:], want.ID) || !bytes.Equal(s.Mask.PublicKey().Bytes(), want.Mask) || fmt.Sprintf("%+v", s) != s.ID.String() {
			t.Errorf("store %d: %+v", i, s)
		}
	}
}
