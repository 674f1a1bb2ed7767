package overlay

// KeepAnswers are edits of Go's library, after which ed25519.Verify keeps its last answers. The nodes of a simulation
// all check the same signatures, and most inputs of the fuzzer keep those of their seed.
var KeepAnswers = []Edit{
	{File: "crypto/ed25519/ed25519.go", Old: "\t\"strconv\"\n", New: "\"strconv\"\n\"sync\"\n"},
	{File: "crypto/ed25519/ed25519.go", Old: "func Verify(publicKey PublicKey, message, sig []byte) bool {\n", New: `var answers, asking = map[[3]string]bool{}, sync.Mutex{}

	func Verify(publicKey PublicKey, message, sig []byte) bool {
		asking.Lock()
		defer asking.Unlock()
		if len(answers) > 10_000 {
			clear(answers)
		}
		question := [3]string{string(publicKey), string(message), string(sig)}
		if _, known := answers[question]; !known {
			answers[question] = verifyAnew(publicKey, message, sig)
		}
		return answers[question]
	}

	func verifyAnew(publicKey PublicKey, message, sig []byte) bool {
	`},
}
