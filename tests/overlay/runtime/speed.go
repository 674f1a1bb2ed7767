package main

import "github.com/dsvault/dsv/tests/overlay"

// speed saves work, and changes no result.
var speed = []overlay.Edit{
	// All nodes are in one process and check the same signatures. The answers are kept.
	edit("crypto/ed25519/ed25519.go", "func Verify(publicKey PublicKey, message, sig []byte) bool {\n", `var answers = map[[3]string]bool{}

func Verify(publicKey PublicKey, message, sig []byte) bool {
	question := [3]string{string(publicKey), string(message), string(sig)}
	if _, known := answers[question]; !known {
		answers[question] = verifyAnew(publicKey, message, sig)
	}
	return answers[question]
}

func verifyAnew(publicKey PublicKey, message, sig []byte) bool {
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

	// The heap has huge pages, and stacks begin so large that few must grow.
	after("runtime/mem_linux.go", "\t\tthrow(\"runtime: cannot map pages in arena address space\")\n\t}\n", "sysHugePageOS(v, n)\n"),
	edit("runtime/stack.go", "var startingStackSize uint32 = fixedStack", "var startingStackSize uint32 = 16 << 10"),
}

// smallBuffers are edits of the product. It takes long to clear megabytes at each start of a node and for each table,
// and a run writes far less.
var smallBuffers = []overlay.Edit{
	edit("internal/store/engine.go", "const memTableSize = 24 << 20", "const memTableSize = 2 << 20"),
	edit("third_party/badger/table/builder.go", "fbs.NewBuilder(3 << 20)", "fbs.NewBuilder(4 << 10)"),
}
