// Package custodian lets key custodians unseal the nodes when no keeper holds their root keys any more, as after a
// power cut. It takes Group.Threshold of the custodians in a Group.
//
// Each custodian has a private key in a file (Key). A node encrypts one share of its root key to each custodian, and
// stores the shares in a file beside its store (WriteShares). Gate is the server side, which runs while the node waits
// for its root key. Key.QueryNodes is the client side. The shares are combined only in the node.
//
// # Keys
//
// Shares are encrypted with HPKE (RFC 9180), using MLKEM768-X25519, HKDF-SHA256 and AES-256-GCM. The text form of a
// key, public or private, is the base64 of its bytes and of the first four bytes of their SHA-256, which reveal damage.
//
// # Shares
//
// The shares come from keeper.Root.Split. HPKE's info parameter binds each share to the cluster, the node, the root
// key's generation and check value, the threshold, the number of custodians and the share's index (Share.info). The
// SHA-256 of the share is stored beside it, so a node recognizes the right share without having the root key. A share
// has 32 random bytes, so its digest does not help to guess it.
//
// The file has one line for each custodian: a checksum (the first four bytes of the SHA-256 of the JSON, in hex), and
// then the Share as JSON. Damage to one line loses only one custodian's share.
//
// # Protocol
//
// The protocol runs on the port of the HTTP API, for clients that select Protocol in their TLS hello (ALPN). The node
// presents its node certificate, even if the API uses another one. The custodian presents none, and sends 65 bytes: the
// ID of the public key (32) and the share (33), or zeros in place of the share to query only. The node sends a Response
// as JSON and closes the connection. It holds at most one share of each custodian, and only correct ones. The Response
// also lists the members, so that an old key file still finds the current nodes (Key.Survey).
package custodian
