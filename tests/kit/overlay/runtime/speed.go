package main

import "github.com/dsvault/dsv/tests/kit/overlay"

// speed saves work. It changes a result only for a private key that does not fit its public half.
var speed = []overlay.Edit{
	// All nodes are in one process, in which one goroutine runs at a time. What one has signed, the others need not check, and the two sides of a key exchange get the same.
	after("crypto/ed25519/ed25519.go", "\tcopy(signature, sig)\n", "answers[[3]string{string(privateKey[32:]), string(message), string(sig)}] = true\n"),
	edit("crypto/ecdsa/ecdsa.go", "hash []byte) ([]byte, error) {\n\tif boring.Enabled", `hash []byte) (sig []byte, err error) {
	defer func() { answers[[5]string{priv.Params().Name, string(priv.X.Bytes()), string(priv.Y.Bytes()), string(hash), string(sig)}] = err == nil }()
	if boring.Enabled`),
	before("crypto/ecdh/x25519.go", "func x25519ScalarMult(", "var shared = map[[2]string]string{}\n\n"),
	edit("crypto/ecdh/x25519.go", "\tx25519ScalarMult(out, local.privateKey, remote.publicKey)\n", `
	if a, b := string(local.publicKey.publicKey), string(remote.publicKey); copy(out, shared[[2]string{b, a}]) == 0 {
		x25519ScalarMult(out, local.privateKey, remote.publicKey)
		shared[[2]string{a, b}] = string(out)
	}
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

	// Nobody asks for how long goroutines wait, and none has to be preempted soon.
	edit("runtime/proc.go", "if casgstatusAlwaysTrack || gp.trackingSeq%gTrackingPeriod == 0 {", "if false {"),
	edit("runtime/proc.go", "\t\tusleep(delay)\n", "usleep(max(delay, 5000))\n"),
}

// lessWork are edits of the product.
var lessWork = []overlay.Edit{
	// It takes long to clear megabytes at each start of a node and for each table, and a run writes far less.
	after(".build/badger/skl/arena.go", "\t\"sync/atomic\"\n", "\"syscall\"\n"),
	edit(".build/badger/skl/arena.go", "out := &Arena{buf: make([]byte, n)}", `buf, err := syscall.Mmap(-1, 0, int(n), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
	y.Check(err)
	out := &Arena{buf: buf}`),
	edit("internal/store/badger/engine.go", "const memTableSize = 24<<20 + 256<<10", "const memTableSize = 2 << 20"),
}
