#!/usr/bin/env bash
# Measures the figures of docs/design/audit.md. It needs the git history, and 2 GB in the temporary folder.
set -euo pipefail
cd "$(dirname "$0")/../.."

revision=912d76d2 # the last one whose nodes record nothing
before=$PWD/.build/releases/before-audit
if [ ! -x "$before/bin/dsvnode" ]; then
	mkdir -p "$before"
	git archive "$revision" | tar -x -C "$before"
	plain=$(third_party/badger.sh plain)
	(cd "$before" && GOFLAGS=$(GOFLAGS=$plain third_party/badger.sh) go build -buildvcs=false -o bin/ ./cmd/...)
fi

go test -run '^$' -bench Reads -benchtime "${ROUNDS:-31}x" ./internal/audit -before "$before/bin"
go test -run '^$' -bench LargeLog -benchtime 1x -timeout 30m ./internal/audit/query -records "${RECORDS:-10000000}"
