// Package people lets people open the nodes when no keeper has their root keys any
// more: after everything was off. Any Group.Need of a Group's people do it together.
//
// Each person has a private key in a file (Key). A node seals a share of its root key
// to each of them, in a file beside its store (Renew). Gate is the node's side while
// it waits for its root key; Key.Look is the person's. The root key is
// put together in the node alone.
//
// # Keys
//
// HPKE (RFC 9180) with MLKEM768-X25519, HKDF-SHA256 and AES-256-GCM. The text of a key,
// public or private, is the base64 form of its bytes and the first four bytes of their
// SHA-256, so that a damaged one is noticed.
//
// # Shares
//
// The shares are those of keeper.Root.Split. The info of HPKE binds each one to the
// cluster, the node, the generation and the check of the root key, the numbers of
// people, and its place among them (Share.info). SHA-256 of the share lies beside it:
// that is how a node tells the right share from any other without having the key. A
// share has 32 random bytes, so its digest helps nobody to guess it.
//
// The file has a line for each person, the first four bytes of SHA-256 of a Share in
// JSON, in hex, and that JSON. Damage to one line costs the share of one person.
//
// # The conversation
//
// On the port of the HTTP API, for clients that ask for Protocol in their TLS hello
// (ALPN). The node shows its own certificate there, whatever the API shows; the person
// shows none. The person sends 65 bytes: the ID of its public key (32) and its share
// (33), or zeros to ask only. The node sends an Answer in JSON, and closes. It holds at
// most one share of each person, and only the right ones. The Answer also names the
// members, so that an older key file finds the present nodes (Key.Survey).
package people
