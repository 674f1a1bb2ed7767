#!/bin/sh
# Usage: notices.sh FOLDER
#
# Copies what must accompany the programs into FOLDER:
#
#   LICENSE, SECURITY.md, dsv.openvex.json
#   licenses/INDEX.txt      each linked module with its version, its source and its licence files
#   licenses/MODULE/...     these files, at their paths in the module
#   licenses/badger.patch   what DSV changes in Badger
#
# The modules are those that the go command links for GOOS and GOARCH. The script fails if one has no licence.
set -eu
mkdir -p "${1:?usage: notices.sh FOLDER}"
out=$(CDPATH='' cd "$1" && pwd)
CDPATH='' cd "$(dirname "$0")/../.."

GOFLAGS=$(tools/goflags.sh)
export GOFLAGS GOWORK=off CGO_ENABLED=0 LC_ALL=C
tab=$(printf '\t')
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
licenses=$work/licenses

fail() {
	echo "tools/dist/notices.sh: $*" >&2
	exit 1
}

# copy_texts MODULE ROOT FOLDER copies the licence texts and notices that lie in one folder of a module.
# It sets licensed if there is a licence among them.
copy_texts() {
	for file in "$3"/[Ll][Ii][Cc][Ee][Nn][CcSs][Ee]* "$3"/COPYING* "$3"/COPYRIGHT* "$3"/NOTICE* "$3"/PATENTS*; do
		[ -f "$file" ] || continue
		case ${file##*/} in
		*.go) continue ;;
		NOTICE* | PATENTS* | COPYRIGHT*) ;;
		*) licensed=yes ;;
		esac
		copy=$licenses/$1${file#"$2"}
		[ ! -e "$copy" ] || continue
		mkdir -p "${copy%/*}"
		cat "$file" >"$copy"
		printf '%s\t%s\n' "$1" "${copy#"$licenses/"}" >>"$work/texts"
	done
}

# copy_package MODULE ROOT FOLDER copies the texts that cover a package: those in its folder and in each folder above.
copy_package() {
	licensed=
	folder=$3
	while :; do
		copy_texts "$1" "$2" "$folder"
		# The folder shamir is under MPL-2.0. The licence at the root of its module, BUSL-1.1, does not apply to it.
		case $1${folder#"$2"} in
		"$1" | github.com/hashicorp/vault/shamir) break ;;
		esac
		folder=${folder%/*}
	done
	[ -n "$licensed" ] || fail "found no licence for the package $1${3#"$2"}. It must not be linked without one."
}

# describe NAME VERSION SOURCE prints an entry of the index.
describe() {
	printf '\n%s %s\n  source: %s\n' "$1" "$2" "$3"
	awk -F "$tab" -v module="$1" '$1 == module { print "  text:   " $2 }' "$work/texts" | sort
}

programs=./cmd/...
[ "$(go env GOOS)" != windows ] || programs=./cmd/dsvctl
format='{{with .Module}}{{if not .Main}}{{.Path}}{{"\t"}}{{.Version}}{{"\t"}}{{.Dir}}{{"\t"}}{{$.Dir}}{{end}}{{end}}'
go list -deps -f "$format" "$programs" >"$work/packages"
while IFS=$tab read -r module _ root package; do
	copy_package "$module" "$root" "$package"
done <"$work/packages"

goroot=$(go env GOROOT)
licensed=
copy_texts go "$goroot" "$goroot"
[ -n "$licensed" ] || fail "$goroot has no LICENSE. Build a release with Go from go.dev."

{
	echo "The programs of DSV contain the following software. The licence of DSV itself is ../LICENSE."
	echo "\"go mod download MODULE@VERSION\" fetches the source of a module."
	echo "Only github.com/dgraph-io/badger/v4 is modified. badger.patch in this folder has the changes."
	describe go "$(go env GOVERSION)" https://go.dev/dl/
	cut -f 1,2 "$work/packages" | sort -u | while IFS=$tab read -r module version; do
		describe "$module" "$version" "https://pkg.go.dev/$module@$version"
	done
} >"$licenses/INDEX.txt"
cp third_party/badger.patch "$licenses/"

rm -rf "$out/licenses"
cp -R LICENSE SECURITY.md dsv.openvex.json "$licenses" "$out/"
chmod -R u=rwX,go=rX "$out/LICENSE" "$out/SECURITY.md" "$out/dsv.openvex.json" "$out/licenses"
