#!/bin/sh
# Builds dsvctl and the Go client for Windows, and lints the packages that have files for it.
# Their tests are left out, since they need Unix; tests/interop/windows runs the programs under Wine instead.
set -eu
cd "$(dirname "$0")/.."
GOFLAGS=$(tools/goflags.sh overlay)
export GOFLAGS CGO_ENABLED=0
staticcheck=$(go tool -n -modfile=tools/go.mod staticcheck)

export GOOS=windows GOARCH=amd64
go build -o /dev/null ./cmd/dsvctl
go build ./client/...
packages=$(git ls-files -co --exclude-standard '*_windows.go' | xargs -n 1 dirname | sort -u | sed 's#^#./#')
for package in $packages; do
	# shellcheck disable=SC2046
	go vet $(go list -f "{{range .GoFiles}}$package/{{.}} {{end}}" "$package")
done
# shellcheck disable=SC2086
"$staticcheck" -tests=false $packages
