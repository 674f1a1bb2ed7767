package vault_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// rotated writes the secret NS:db and its rotation record under kept, with the labels that a worker gives them.
func (u user) rotated(t *testing.T, ns string) (secret dsv.Path) {
	t.Helper()
	for name, label := range map[string]string{ns: attachment.RotationRecordLabel, "kept/" + ns: attachment.Label} {
		u.want(t, "PUT "+name+"/data/db"+anyData, 200, "")
		u.want(t, "PUT "+name+`/metadata/db {"custom_metadata":{"`+label+`":"kept"}}`, 204, "")
	}
	secret, err := dsv.ParsePath(ns, "db")
	check(t, err)
	return secret
}

func testPurgesTakeRotationRecordsAlong(t *testing.T, u user) {
	u.want(t, "POST sys/mounts/rot/mount"+version2, 204, "")
	for ns, purge := range map[string]func(dsv.Path){
		"rot/vault": func(dsv.Path) { u.want(t, "DELETE rot/vault/metadata/db", 204, "") },
		"rot/mount": func(dsv.Path) { u.want(t, "DELETE sys/mounts/rot/mount", 204, "") },
		"rot/native": func(p dsv.Path) {
			_, err := u.native.Purge(t.Context(), p, nil)
			check(t, err)
		},
	} {
		secret := u.rotated(t, ns)
		u.want(t, "PUT "+ns+`/destroy/db {"versions":[1]}`, 400, "kept/"+ns+":db would keep the passwords")
		destroy := dsv.Op{Kind: dsv.OpDestroy, Key: secret.Key, All: true}
		if _, err := u.native.Batch(t.Context(), secret.NS, []dsv.Op{destroy}, nil); dsv.KindOf(err) != dsv.KindConflict {
			t.Errorf("a batch that destroys %s: %v", secret, err)
		}
		u.want(t, "GET "+ns+"/data/db", 200, "")
		purge(secret)
		u.want(t, "GET "+ns+"/metadata/db", 404, "")
		u.want(t, "GET kept/"+ns+"/metadata/db", 404, "")
	}

	// A record at the default path is found although the secret has lost its labels.
	u.want(t, "PUT rot/bare/data/db"+anyData, 200, "")
	u.want(t, "PUT rotation/rot/bare/data/db"+anyData, 200, "")
	u.want(t, `PUT rotation/rot/bare/metadata/db {"custom_metadata":{"`+attachment.Label+`":"rotation"}}`, 204, "")
	u.want(t, `PUT rot/bare/destroy/db {"versions":[1]}`, 400, "would keep the passwords")
	u.want(t, "DELETE rot/bare/metadata/db", 204, "")
	u.want(t, "GET rotation/rot/bare/metadata/db", 404, "")

	// A label alone must not make a purge take another secret along.
	u.want(t, `PUT rot/other/metadata/db {"custom_metadata":{"`+attachment.RotationRecordLabel+`":"kept"}}`, 204, "")
	u.want(t, "PUT kept/rot/other/data/db"+anyData, 200, "")
	u.want(t, "DELETE rot/other/metadata/db", 204, "")
	u.want(t, "GET kept/rot/other/data/db", 200, "")
}

func testRotationRecordsStayWithTheirSecrets(t *testing.T, u user) {
	u.want(t, "POST sys/mounts/held"+version2, 204, "")
	u.want(t, "PUT held/data/plain"+anyData, 200, "")
	again := &client.WriteOptions{IdempotencyKey: "purge-held"}
	_, err := u.native.Purge(t.Context(), u.rotated(t, "held/app"), again)
	check(t, err)
	secret := u.rotated(t, "held/app")
	_, err = u.native.Purge(t.Context(), secret, again)
	check(t, err)

	if _, err := u.native.Purge(t.Context(), secret, &client.WriteOptions{IfVersion: new(uint64(9))}); dsv.CodeOf(err) != dsv.CodeVersionMismatch {
		t.Errorf("a purge of another version: %v", err)
	}
	const refusal = "kept/held/app:db has the passwords of held/app:db"
	team := u.limited(t, "held", auth.SecretVerbs)
	team.want(t, "DELETE held/app/metadata/db", 403, refusal)
	team.want(t, "DELETE sys/mounts/held", 403, refusal)

	locked, err := dsv.ParseNamespace("kept/held")
	check(t, err)
	_, err = u.native.SetLimits(t.Context(), locked, dsv.LimitsChange{NoDestroy: new(true)}, nil)
	check(t, err)
	u.want(t, "DELETE held/app/metadata/db", 403, "kept/held is locked")

	for _, path := range []string{"held/data/plain", "held/app/data/db", "kept/held/app/data/db"} {
		u.want(t, "GET "+path, 200, "")
	}
}
