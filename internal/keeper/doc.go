// Package keeper keeps each node's root key, the key of all that lies on the
// node's disk, in shares with keepers: processes that hold them in memory only.
//
// A keeper is made with NewServer and serves in Server.Run. A node calls
// NewClient, then Client.Obtain for its root key, then Client.Run for as long
// as it lives.
//
// # Who knows what
//
// A keeper knows neither nodes nor other keepers, has no disk and never dials
// out. For each SPIFFE ID that called it, it holds a generation, at most 1024
// bytes that mean nothing to it, and a claim, and gives them to that ID alone. A node never writes its root key anywhere. Fewer than a threshold of
// keepers know nothing about it; a threshold together has it.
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
// with a byte of length before each id. The second binds the polynomials: keepers
// that lie together can neither offer another key nor leave the key right and
// make every other share wrong. Shares are combined only if they differ in
// nothing but x and y.
//
// A threshold of shares gives every other one, byte for byte. So a node can
// always give a keeper the very bytes that it had. The x of a keeper follows from
// its id (Place), so that nobody gets two shares by saying that one was lost.
//
// # Other keepers, or another threshold
//
// A node that runs can have the same key split anew, as a later generation:
// Client.Reshare splits it for other keepers, and Run for a threshold that the
// configuration changed. Each new keeper is first given one body with two shares,
// the old one and after it the new one of the same x. Once all hold both, each is
// given the new one alone. So the keepers have the key between them at any moment.
//
// # The protocol of a keeper
//
// HTTP/1.1 over mutual TLS, with one path, /v1/share. Every answer to a node
// carries Dsv-Generation (of the share held, 0 = none), Dsv-Digest (SHA-256 of
// it in hex), Dsv-Claimed (highest generation claimed, 0 = none) and Dsv-Claim
// (under which word).
//
//	GET   200 and the share, or 204. HEAD does the same without the share.
//	PUT   body: the share, or two; Dsv-Generation: its generation.
//	      201 kept, 204 these bytes were held, 409 a higher generation or other
//	      bytes of the same one are held. With Dsv-Claim also 409 unless that is
//	      the current claim and of that generation.
//	POST  claims Dsv-Generation under Dsv-Claim, a random word that begins with
//	      the name of the process; 409 unless it is higher than any held or
//	      claimed, or this very claim. Answers like GET.
//
// 403: the caller is no node. 400: the request is malformed, or the share has
// no length or over 1024 bytes. 507: there is no room for another node.
//
// The generation of a request orders what a keeper is given; it is that of the
// share or higher. A running node that finds something foreign puts its own share
// back under the next generation and raises an alarm. A node that was away while
// its keepers went over to another split leaves that alone: see yields.
//
// # A new root key
//
// A node makes its key alone, when its directory is new, every keeper answers
// and no root key has a threshold. mint.go says how, and why two processes at
// once cannot end with two keys. Nothing is written under a key before all
// keepers have confirmed it. An old directory, or one whose check is
// remembered, never gets a new key. A node that changes its key begins with a new
// directory, and names the old key in ObtainOptions.Retired.
//
// What this does not cover: a new directory when more keepers than may be lost
// have lost their memory. Then nothing tells that there was a key, and a new
// one of the next generation is made, as for a new node.
//
// # What the node remembers
//
// A check file beside its store, one line:
//
//	dsv-root-check-1 <generation> <key check, 64 hex digits> <8 hex digits>
//
// The last are the first four bytes of SHA-256 of the line up to the blank
// before them.
//
// # Memory
//
// Keys and shares at rest lie in pages of their own, locked and left out of
// core files where the system allows; a keeper warns if it does not. Copies
// pass through the buffers of net/http and crypto/tls, which cannot be wiped.
package keeper
