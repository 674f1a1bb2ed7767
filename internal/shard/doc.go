// Package shard splits one version of a secret into n shards (Seal), and rebuilds the value from any k of them (Verify,
// then CombineVerified). A holder that misses its shard repairs it with the help of k others (Helpers): it gets exactly
// the same bytes again, and learns nothing else. SplitKey and CombineKey split and combine a bare key of 32 bytes. The
// package only transforms bytes, and does not store or send them.
//
// # How a value is split
//
// Seal pads the value and encrypts it with AES-256-GCM under a data key of 32 fresh random bytes. It then splits the
// key k of n with Shamir's scheme, and the ciphertext k of n with Reed-Solomon (Krawczyk, "Secret Sharing Made Short",
// CRYPTO '93). k-1 shards reveal nothing about the key, and hold too little to rebuild the ciphertext. The plaintext
// itself is never split, so the digest of a shard does not let anybody test a guess of the value.
//
// The nonce of the cipher is twelve zero bytes: a data key only ever encrypts one message. Its additional data bind the
// ciphertext to its secret and share set:
//
//	"dsv shard 1" | cluster id | namespace | key | share set (28 bytes)
//
// where cluster id, namespace and key are each preceded by their length in two
// bytes. The version number is not among them: it is not known when a value is
// sealed. All integers here are big endian.
//
// # Padding
//
// The plaintext is the length of the value in four bytes, the value, and zeros up to the next bucket: 64 bytes, then
// 96, 128, 192, 256, 384 and so on, powers of two and a half more. The ciphertext is that and a tag of 16 bytes. So the
// sizes of shards, and the padded size in the metadata, reveal only the bucket.
//
// # One encoded shard
//
//	offset  bytes
//	     0      1  format: 1 if its digest is SHA-256, 2 if it is BLAKE3; the same in a whole share set
//	     1     28  share set
//	    29      1  rank, 0 to n-1: the holder's index, and the row of the code
//	    30      1  k
//	    31      1  n
//	    32      4  padded size, a bucket
//	    36     32  key share, the one at x = rank + 1
//	    68      f  fragment, f = ceil((padded size + 16) / k)
//
// A shard has one encoding: no field is optional, nothing may follow. The x of a key share is neither stored nor sent:
// otherwise a sender could name 0, where the polynomial's value is the key. Fragments of rank 0 to k-1 are the
// ciphertext itself, cut into k equal parts with zeros after its end; rank k to n-1 are parity rows of the systematic
// Vandermonde matrix over GF(2^8) mod 0x11D.
//
// # What is trusted
//
// Key shares that are too few, damaged or mixed give a wrong key and no error. So a shard is combined only if its hash
// equals the digest in the metadata, and a value is returned only if the cipher's tag is valid. Data keys, key shares
// and padded plaintext are overwritten as soon as they are no longer needed. The expanded key inside crypto/aes cannot
// be.
package shard
