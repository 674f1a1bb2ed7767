# shellcheck shell=sh
# Source this in the module's root before a build that overlays Go's own library.
#
# The go command accepts no overlay below the module cache, which is where GOTOOLCHAIN keeps the releases that it
# downloads. So such a release is used through a link in .build. No file of it is changed.
goroot=$(go env GOROOT)
case $goroot in
"$(go env GOMODCACHE)"/*)
	GOROOT=$PWD/.build/$(go env GOVERSION)
	mkdir -p .build
	ln -sfn "$goroot" "$GOROOT"
	export GOROOT PATH="$GOROOT/bin:$PATH" GOTOOLCHAIN=local
	;;
esac
