// Package chain keeps encrypted audit records in a hash chain, in a ring of files whose space is reserved in advance.
// It knows nothing of what the records say.
//
// Each file is one segment of 1 MiB:
//
//	0    "DSVAUD1\n", a salt of 32 bytes, and the sealed header
//	256  the sealed summary, once the segment is finished
//	384  only in a copy of another node's chain: the segment's key, sealed under a key of this node
//	512  frames: a length (2 bytes, big endian) and a sealed record
//	     after the last frame of a finished segment, the sealed index: a size and the tags of each frame
//
// Everything is sealed with AES-256-GCM and a random nonce, under a key that is derived from the salt. So a new salt
// makes all earlier contents of a file unreadable, and a file is reused without being cleared. A record is bound to
// its sequence number. The hash after a record is the SHA-256 of the hash before it and its frame.
package chain
