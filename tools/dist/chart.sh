#!/bin/sh
# Usage: chart.sh IMAGE FOLDER
#
# Packages the Helm chart as FOLDER/dsv-VERSION.tgz, with IMAGE as its default image. The script needs helm.
set -eu
if [ $# != 2 ]; then
	echo "usage: chart.sh IMAGE FOLDER" >&2
	exit 2
fi
case $1 in
'' | *[!A-Za-z0-9./:@_-]* | *[:@])
	echo "tools/dist/chart.sh: \"$1\" is not the name of an image. Give NAME:TAG, or NAME:TAG@DIGEST." >&2
	exit 2
	;;
esac
root=$(dirname "$0")/../..
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp -R "$root/deploy/helm/dsv" "$work/dsv"
cp "$root/LICENSE" "$work/dsv/"
printf 'annotations:\n  dsv/image: "%s"\n' "$1" >>"$work/dsv/Chart.yaml"
helm package "$work/dsv" --destination "$2"
