// Package identity proves who a process is, and who the other side of a connection is. Load reads the certificate of a
// process, and ServerTLS, ClientTLS and similar methods make TLS configurations from it. NewCA creates the CA for
// `dsvctl init`. Every file that contains a secret is written with WriteAtomic or WriteNew.
//
// What a peer may do with secrets is decided elsewhere.
//
// # Identities
//
// An identity is spiffe://TRUST-DOMAIN/dsv/CLUSTER/ROLE/NAME, written as the one URI
// subject alternative name of a certificate. A certificate may carry DNS names
// and IP addresses beside it, so that a node's certificate also serves its
// HTTP API.
//
// # Files
//
// Certificates are PEM (CERTIFICATE blocks, leaf first), private keys PEM (PRIVATE KEY, PKCS #8; ECDSA P-256 where we
// make them). A saved CA is a directory with ca.crt and ca.key. A shared key file is one line: the standard base64
// form, padded, of exactly 32 bytes. Private keys and key files are written with mode 0600, and are refused when group
// or others have any right to them. The one exception is mode 0440 with the group of the process.
//
// # Renewal
//
// Watch reads the files every 5 s, and Reload at once. With FromWorkloadAPI, the API pushes changes. Faulty new
// certificates or keys are refused, and the old ones stay in use. All TLS configurations use the newest. Code that
// keeps a connection open calls VerifyConnection again every 10 s, so a removed CA or an expired certificate is
// accepted for at most 15 s more. ForRootKeys is the one place where certificates from files are accepted for
// ExpiryGrace after they expire.
//
// # Trust
//
// Between nodes, keepers and operators: TLS 1.3 only, both sides show a certificate, each chain ends at the CA of the
// process's own files, the trust domain and the cluster are the process's own, and the SPIFFE ID decides; host names do
// not matter and there is no session resumption. For the public HTTP API and for Kafka brokers the host name decides,
// as usual in TLS.
package identity
