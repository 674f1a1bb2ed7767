// Package keeper splits each node's root key, which encrypts the node's store, among keepers: processes that hold the
// shares in memory only.
//
// A keeper is made with NewServer and serves in Server.Run. A node calls
// NewClient, then Client.Obtain for its root key, then Client.Run for as long
// as it lives.
//
// # Who knows what
//
// A keeper has no list of nodes or other keepers, has no disk, and never dials out. For each SPIFFE ID that has called
// it, it holds a generation, up to 1024 opaque bytes and a claim, and returns them only to that ID. A node never writes
// its root key anywhere. Fewer than a threshold of keepers learn nothing about the key, and a threshold of them can
// rebuild it.
//
// # A share
//
//	bytes  what
//	    1  format, 1
//	    8  generation of the root key, from 1
//	    1  threshold: how many shares make the key, from 2
//	   32  key check
//	   32  split check
//	  1+c  length and cluster id
//	  1+m  length and node id
//	    1  x of this share, never 0
//	   32  y of this share
//	   32  SHA-256 of all of the above
//
// Integers are big endian, nothing may follow, and a share has one encoding.
// Each byte of the key is the value at 0 of a polynomial that a threshold of
// values determine, and y are the values at x. The checks are HMAC-SHA256 under
// the root key of
//
//	"dsv root key 1" | cluster id | node id
//	"dsv root key split 1" | generation (8) | cluster id | node id | y at 1, 2 ... threshold-1
//
// with a byte of length before each id. The second check binds the polynomials, so colluding keepers can neither offer
// another key nor leave the key right and make every other share wrong. Shares are combined only if they differ in
// nothing but x and y.
//
// A threshold of shares determines every other share, so a node can always send a keeper exactly the bytes that the
// keeper had. The x of a keeper follows from its id (ShareIndex), so that no keeper gets a second share by claiming
// that one was lost. About one in 80 sets of three ids has two with the same x, and is refused.
//
// # Other keepers, or another threshold
//
// A running node can split the same key again, as a later generation: Client.Reshare splits it for other keepers, and
// Run for a threshold that the configuration changed. Each new keeper is first given one body with two shares, the old
// one and after it the new one of the same x. Once all hold both, each is given the new one alone. So the keepers can
// rebuild the key at any moment.
//
// # The protocol of a keeper
//
// HTTP/1.1 over mutual TLS, with one path, /v1/share. Every answer to a node carries Dsv-Generation (of the share held,
// 0 = none), Dsv-Digest (SHA-256 of it in hex), Dsv-Claimed (highest generation claimed, 0 = none) and Dsv-Claim (the
// id of that claim).
//
//	GET   200 and the share, or 204. HEAD does the same without the share.
//	PUT   body: the share, or two; Dsv-Generation: its generation.
//	      201 kept, 204 these bytes were held, 409 a higher generation or other
//	      bytes of the same one are held. With Dsv-Claim also 409 unless that is
//	      the current claim and of that generation.
//	POST  claims Dsv-Generation under Dsv-Claim, a random id that begins with
//	      the name of the process; 409 unless it is higher than any held or
//	      claimed, or this very claim. Answers like GET.
//
// 403: the caller is no node. 400: the request is malformed, or the share has
// no length or over 1024 bytes. 507: there is no room for another node.
//
// The generation in a request orders the writes to a keeper, and is at least the share's own generation. A running node
// that finds a foreign share puts its own back under the next generation, and raises an alarm. A node that was out of
// contact while its keepers moved to another split leaves that split alone: see Client.superseded.
//
// # A new root key
//
// A node generates its own key when its data directory is new, every keeper answers, and the keepers hold no threshold
// of shares of any key. mint.go says how, and why two processes at once cannot end with two keys. Nothing is encrypted
// with a key before all keepers have confirmed it. An old directory, or one whose check is remembered, never gets a new
// key. A node that changes its key begins with a new directory, and names the old key in ObtainOptions.Retired.
//
// One case is not covered: the directory is new, and fewer than a threshold of keepers still have their shares. Then
// nothing proves that there was a key, so the node generates one of the next generation, as a new node would.
//
// # What the node remembers
//
// A check file beside its store, one line:
//
//	dsv-root-check-1 <generation> <key check, 64 hex digits> <8 hex digits>
//
// The last field is a checksum: the first four bytes of the SHA-256 of the line up to the blank before it.
//
// # Memory
//
// Keys and shares at rest lie in pages of their own, locked and left out of
// core files where the system allows; a keeper warns if it does not. Copies
// pass through the buffers of net/http and crypto/tls, which cannot be wiped.
package keeper
