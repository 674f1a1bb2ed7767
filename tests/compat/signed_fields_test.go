package compat

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// The vectors of package proof fix how fields are signed. This fixes which fields the signers give it, and in which
// order: records that stand in a log must count in every later version.
func TestSignedFields(t *testing.T) {
	member := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, 32))
	store, token := proof.NewStore(bytes.Repeat([]byte{2}, 32)), auth.NewToken()
	public := func(key ed25519.PrivateKey) []byte { return key.Public().(ed25519.PublicKey) }
	want := func(l proof.Label, key, signature []byte, fields ...string) {
		t.Helper()
		var all [][]byte
		for _, f := range fields {
			all = append(all, []byte(f))
		}
		if !proof.Verify(key, signature, l, "cluster", all...) {
			t.Errorf("%s has other fields", l)
		}
	}
	const three, seven = "\x00\x03", "\x00\x00\x00\x00\x00\x00\x00\x07" // a partition, and a number
	id := string(store.ID[:])

	join := meta.NewJoin("cluster", 3, "n1", 7, store, member)
	meta.SignContinuation("cluster", 3, join, store)
	fields := []string{three, "n1", seven, id, string(store.Mask.PublicKey().Bytes())}
	want(proof.Join, store.ID[:], join.Signature, fields...)
	want(proof.Join, store.ID[:], join.FormerSignature, fields...)
	want(proof.Join, public(member), join.MemberSignature, fields...)
	want(proof.Mark, public(member), meta.NewMark("cluster", 3, "n1", 7, member).Signature, three, seven)
	want(proof.Confirm, public(member), meta.NewConfirm("cluster", 3, "n1", 7, []byte("sum"), member).Signature, three, seven, "sum")

	prepares := make([][32]byte, 7)
	root, _ := proof.Tree(prepares)
	want(proof.Prepare, store.ID[:], meta.Acknowledge("cluster", store, prepares...)[0].Signature, seven, string(root[:]))

	setting, value := &auth.Setting{Type: "token", Id: "id", Revision: 7, Value: []byte("value")}, sha256.Sum256([]byte("value"))
	token.Sign("cluster", setting)
	want(proof.Setting, public(token.Key()), setting.Signature, "token", "id", seven, token.ID, string(value[:]))
	want(proof.Caller, public(token.Key()), auth.NewSigner("cluster", token).Statement(store.ID), token.ID, id)
	command, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token.SignCommand("cluster", store.ID[:], []byte("connection"), []byte("command")), token.ID+"."))
	if err != nil {
		t.Fatal(err)
	}
	want(proof.Command, public(token.Key()), command, id, "connection", "command")
}
