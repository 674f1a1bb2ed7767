// Package clients runs real, unmodified clients of Vault against five node processes, and compares DSV's answers
// with those of a real OpenBao. It also runs clients that are generated from the OpenAPI document.
// make test-clients installs them; without it, the tests skip.
package clients
