// Package clients runs real, unmodified clients of Vault against five node processes, and compares DSV's answers
// with those of a real OpenBao.
// make test-clients installs them; without it, the tests skip.
package clients
