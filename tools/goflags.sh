#!/bin/sh
# Usage: goflags.sh [overlay | plain]
#
# Prints the GOFLAGS with which make, continuous integration and releases build, so that they share one build cache.
# These are the flags below, the caller's own, and what third_party/badger.sh adds for the same argument.
# A flag of the caller replaces the one of its name, except that tags add up. So a second run changes nothing.
set -eu

# gRPC's unused debug page imports html/template, with which the linker keeps every exported method.
tag=grpcnotrace
# Without paths, all checkouts share their compiled packages. Debug data slows each compile and link down, and stack
# traces do not need it.
defaults="-trimpath -tags=$tag -gcflags=all=-dwarf=false -ldflags=-s"

badger=$(dirname "$0")/../third_party/badger.sh
own=$("$badger" plain)
own=$(printf '%s\n' "$own" | sed -E "/[=,]$tag/!s/-tags=/&$tag,/g")
flags=
for flag in $defaults; do
	case " $own " in
	*[\ \'\"-]"${flag%%=*}"[=\ ]*) ;;
	*) flags="$flags$flag " ;;
	esac
done
GOFLAGS=$flags$own exec "$badger" "$@"
