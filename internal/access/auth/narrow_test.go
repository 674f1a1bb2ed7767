package auth

import (
	"encoding/binary"
	"testing"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/format"
)

func TestNoOlderNodeTakesAChildOfOneNamespace(t *testing.T) {
	parent := &Caller{Rights: []RuleSet{NewRuleSet(Rule{Everything.Pattern(), AllVerbs})}}
	r := dsv.ChildRequest{Namespace: crypt.Must(dsv.ParseNamespace("tenants/a")), Verbs: []string{"read"}}
	if _, err := parent.Narrowing(r, format.OldestPeer); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("at a level that older nodes serve: %v", err)
	}

	var b cryptobyte.Builder
	crypt.Must(parent.Narrowing(r, format.Newest)).write(&b)
	encoded := cryptobyte.String(b.BytesOrPanic())
	if verbs := Verb(binary.BigEndian.Uint16(encoded)); verbs&^AllVerbs == 0 {
		t.Errorf("an older node knows all of the verbs %b, and would read on", verbs)
	}
	var got Narrowing
	if !got.read(&encoded) || !encoded.Empty() || got.Namespace != r.Namespace || got.Verbs != Read {
		t.Errorf("read back as %+v", got)
	}
}
