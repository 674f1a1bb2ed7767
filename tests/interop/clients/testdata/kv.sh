#!/bin/sh
# KV v2 through the bao CLI. clients_test.go explains MODE and MOUNT.
set -eu

# prints TEXT ARGS...: bao succeeds, and its output has the text once all white space is removed.
prints() {
	want=$1
	shift
	got=$(bao "$@")
	echo "$got" | tr -d ' \n' | grep -qF -- "$want" || { echo "bao $*: no $want in: $got"; exit 1; }
}

# fails TEXT ARGS...: bao fails with the text.
fails() {
	want=$1
	shift
	if got=$(bao "$@" 2>&1) || ! echo "$got" | grep -qF -- "$want"; then
		echo "bao $*: did not fail with $want: $got"
		exit 1
	fi
}

db="$MOUNT/my app/db"
if [ "$MODE" = all ]; then
	prints 'version1' kv put -cas=0 "$db" user=app password=one
	fails 'did not match' kv put -cas=0 "$db" user=app
	prints 'version2' kv patch "$db" password=two
	prints 'version3' kv patch -method=rw -mount="$MOUNT" 'my app/db' password=three
	prints 'version4' kv rollback -version=2 "$db"
	bao kv delete "$db"
	prints '"data":null' kv get -format=json "$db"
	bao kv delete -versions=1,2 "$db"
	bao kv undelete -versions=1,4 "$db"
	bao kv destroy -versions=3 "$db"
	prints 'destroyedtrue' kv get -version=3 "$db"
	bao kv metadata put -max-versions=7 -cas-required -delete-version-after=3h -custom-metadata=a=b "$db"
	bao kv metadata patch -custom-metadata=owner=shop -remove-custom-metadata=a "$db"
	fails 'required for this call' kv put "$db" a=b
	bao write "$MOUNT/config" max_versions=5
	prints 'max_versions5' read "$MOUNT/config"
	bao kv enable-versioning "$MOUNT"
	echo '{"a":{"b":1}}' | bao kv put "$MOUNT/gone" -
	prints '{"a":{"b":null}}' read -format=json "$MOUNT/subkeys/gone"
	bao kv metadata delete "$MOUNT/gone"
	fails 'No value found' kv get "$MOUNT/gone"
	prints "$MOUNT/kv" secrets list
	prints 'Success!' login "$VAULT_TOKEN"
fi

prints 'Sealedfalse' status
prints 'two' kv get -field=password "$db"
prints 'one' kv get -field=password -version=1 "$db"
prints 'map[owner:shop]delete_version_after3h0m0smax_versions7' kv metadata get "$db"
prints '["myapp/"]' kv list -format=json "$MOUNT"
prints '["myapp/db"]' scan -format=json "$MOUNT/metadata"
