#!/bin/sh
# Usage: manual.sh FOLDER
#
# Copies the manual into FOLDER: the pages at the root of the repository, docs/, deploy/, and every file that a copied
# page links to. The files keep their paths, so the links work there. The script fails if a link leads nowhere.
set -eu
mkdir -p "${1:?usage: manual.sh FOLDER}"
out=$(CDPATH='' cd "$1" && pwd)
CDPATH='' cd "$(dirname "$0")/../.."

export LC_ALL=C
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# files_of prints the files that git tracks at or below the given paths. An ignored file may hold keys.
files_of() {
	git --literal-pathspecs -c core.quotePath=false ls-files -- "$@"
}

# targets_of prints the relative links of a page, without their anchors. Text in code is no link.
targets_of() {
	sed -e '/^ *```/,/^ *```/d' -e 's/`[^`]*`//g' "$1" |
		grep -oE '\]\([^) ]+|^\[[^]^]+\]: +[^ ]+' |
		sed -E -e 's/^\]\(|^\[[^]]+\]: +//' -e 's/#.*//' -e '/^$|^[a-z]+:/d' |
		sort -u
}

# linked_by prints the files that a page links to. A link to a folder stands for all files in it.
linked_by() {
	targets_of "$1" | while read -r target; do
		if ! files_of "$(dirname "$1")/$target" | grep .; then
			echo "$1 links to $target, which is not in the repository. Correct the link, or add the file to git." >&2
			exit 1
		fi
	done
}

files_of ./*.md LICENSE docs deploy | sort -u >"$work/new"
: >"$work/all"
while [ -s "$work/new" ]; do
	sort -u -o "$work/all" "$work/all" "$work/new"
	while read -r file; do
		case $file in
		*.md) linked_by "$file" ;;
		esac
	done <"$work/new" >"$work/linked"
	sort -u "$work/linked" | comm -23 - "$work/all" >"$work/new"
done

tar -cf "$work/manual.tar" --mode=u=rwX,go=rX -T "$work/all"
tar -xf "$work/manual.tar" --no-same-owner -C "$out"
