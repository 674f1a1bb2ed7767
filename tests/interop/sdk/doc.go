// Package sdk runs one set of scenarios with the clients for Go, Python and Node.js, against five
// node processes. make test-sdk installs their tools; without it, the tests skip. DSV_TEST_BIN may
// name a folder with programs that are built already.
//
// Each client has a driver: a program that makes one client from the variables of dsvctl, reads a
// JSON object from each line of its input, makes that call, and prints the result as one line. The
// types request and answer have the fields. Names and values are plain text.
package sdk
