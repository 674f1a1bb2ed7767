// Package install tests what a user gets: the build with the patched Badger, go install, the Debian package,
// and the licence texts and security statements that come with them.
//
// The tests that install DSV compile it from scratch, so they run only with the flag -install (make test-install).
package install
