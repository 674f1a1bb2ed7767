package main

import (
	"slices"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// speedups are the optional edits of Go's library. They change a result only for a private key that does not fit its
// public half.
var speedups = []overlay.Speedup{
	// All nodes are in one process, in which one goroutine runs at a time. What one has signed, the others need not
	// verify, and the two sides of a key exchange get the same result.
	{Name: "Ed25519", Edits: append(slices.Clone(overlay.KeepAnswers),
		after("crypto/ed25519/ed25519.go", "\tcopy(signature, sig)\n", "answers[[3]string{string(privateKey[32:]), string(message), string(sig)}] = true\n"),
	)},
	{Name: "ECDSA", Edits: []overlay.Edit{
		edit("crypto/ecdsa/ecdsa.go", "func SignASN1(r io.Reader, priv *PrivateKey, hash []byte) ([]byte, error) {\n", `func SignASN1(r io.Reader, priv *PrivateKey, hash []byte) (sig []byte, err error) {
	defer func() { answers[[5]string{priv.Params().Name, string(priv.X.Bytes()), string(priv.Y.Bytes()), string(hash), string(sig)}] = err == nil }()
`),
		edit("crypto/ecdsa/ecdsa.go", "func VerifyASN1(pub *PublicKey, hash, sig []byte) bool {\n", `var answers = map[[5]string]bool{}

func VerifyASN1(pub *PublicKey, hash, sig []byte) bool {
	question := [5]string{pub.Params().Name, string(pub.X.Bytes()), string(pub.Y.Bytes()), string(hash), string(sig)}
	if _, known := answers[question]; !known {
		answers[question] = verifyAnew(pub, hash, sig)
	}
	return answers[question]
}

func verifyAnew(pub *PublicKey, hash, sig []byte) bool {
`),
	}},
	{Name: "X25519", Edits: []overlay.Edit{
		before("crypto/ecdh/x25519.go", "func x25519ScalarMult(", "var shared = map[[2]string]string{}\n\n"),
		edit("crypto/ecdh/x25519.go", "\tx25519ScalarMult(out, local.privateKey, remote.publicKey)\n", `
	if a, b := string(local.publicKey.publicKey), string(remote.publicKey); copy(out, shared[[2]string{b, a}]) == 0 {
		x25519ScalarMult(out, local.privateKey, remote.publicKey)
		shared[[2]string{a, b}] = string(out)
	}
`),
	}},

	// The heap has huge pages, and stacks begin so large that few must grow.
	{Name: "huge pages", Edits: []overlay.Edit{
		after("runtime/mem_linux.go", "\t\tthrow(\"runtime: cannot map pages in arena address space\")\n\t}\n", "sysHugePageOS(v, n)\n"),
	}},
	{Name: "large stacks", Edits: []overlay.Edit{
		edit("runtime/stack.go", "var startingStackSize uint32 = fixedStack", "var startingStackSize uint32 = 16 << 10"),
	}},

	// Nobody asks for how long goroutines wait, and none has to be preempted soon.
	{Name: "no wait times", Edits: []overlay.Edit{
		edit("runtime/proc.go", "if casgstatusAlwaysTrack || gp.trackingSeq%gTrackingPeriod == 0 {", "if false {"),
	}},
	{Name: "rare preemption", Edits: []overlay.Edit{
		edit("runtime/proc.go", "\t\tusleep(delay)\n", "usleep(max(delay, 5000))\n"),
	}},
}
