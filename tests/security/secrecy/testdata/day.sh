#!/usr/bin/env bash
# A day's commands in the namespace $NS. Every value contains $VALUE, except those that dsvctl draws: they go to the
# file "drawn", one a line.
set -euo pipefail
trap 'echo "line $LINENO has failed" >&2' ERR
export DSV_NAMESPACE=$NS

shows() { [[ $("$@") == *"$VALUE"* ]]; }
fails() { ! "$@"; }
await() { until grep -qs "$1" "$2"; do kill -0 "$watcher" && sleep 0.1 || return; done; }

dsvctl whoami
printf %s "$VALUE-1" | dsvctl secret create PASSWORD -
printf %s "$VALUE-2" | dsvctl secret update PASSWORD -
printf %s "$VALUE-2" | dsvctl secret put PASSWORD - # This one changes nothing.
printf %s "$VALUE-3" | fails dsvctl secret create PASSWORD -
printf %s "$VALUE-4" | fails dsvctl secret update PASSWORD - --if-version 1
for _ in first again; do
	printf %s "$VALUE-5" | dsvctl secret put PASSWORD - --idempotency-key once
done
printf %s "$VALUE-6" | fails dsvctl secret put PASSWORD - --idempotency-key once
printf "$VALUE %s\n" $(seq 2000) | dsvctl secret create LARGE -
shows dsvctl secret get PASSWORD
shows dsvctl secret get PASSWORD --version 1
shows dsvctl secret get LARGE
dsvctl secret list
dsvctl secret history PASSWORD
dsvctl secret label PASSWORD team=a
dsvctl secret rollback PASSWORD --version 1
dsvctl secret delete PASSWORD
dsvctl secret undelete PASSWORD
dsvctl secret copy PASSWORD COPY
dsvctl secret move COPY MOVED --yes
dsvctl secret destroy LARGE --all --yes

echo "{\"IMPORTED\": \"$VALUE-7\"}" >import.json
dsvctl secret import import.json
shows dsvctl secret export -

printf 'FIRST=%s\nSECOND="%s with spaces"\n' "$VALUE-8" "$VALUE-9" >app.env
dsvctl env encrypt app.env --all --in-place
shows dsvctl env render app.env
shows dsvctl run --env-file app.env -- printenv SECOND
shows dsvctl run -- printenv MOVED

echo 'password: secret(PASSWORD | yaml)' >config.yaml.dsv
dsvctl render config.yaml.dsv --out config.yaml --watch &
watcher=$!
trap 'kill $watcher' EXIT
await "$VALUE-1" config.yaml
printf %s "$VALUE-watched" | dsvctl secret update PASSWORD -
await "$VALUE-watched" config.yaml

dsvctl secret generate GENERATED
printf 'secrets:\n  %s: {every: 90d, random: {}}\n' "$NS:COOKIE" >rotate.yaml
dsvctl rotate rotate.yaml
dsvctl rotate rotate.yaml "$NS:COOKIE" --now
printf '%s\n' "$(dsvctl secret get GENERATED)" "$(dsvctl secret get COOKIE)" >drawn
