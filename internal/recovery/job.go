package recovery

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/textfile"
)

const (
	// JobAuthor is the Client.Author of the backup job on a node's own machine. No token has that id.
	JobAuthor = "backup-job"
	// JobKeyFile has the public key of that job, beside the node's member key. A node without it has no such job.
	JobKeyFile = "backup-job.pub"
)

// EncodeJobKey returns the content of a JobKeyFile.
func EncodeJobKey(key ed25519.PublicKey) []byte {
	return []byte(base64.StdEncoding.EncodeToString(key) + "\n")
}

// Place is what a backup job has found in the place of its backups.
type Place struct {
	// Newest is the time of the newest backup there. It is zero if there is none, or if that one cannot be read.
	Newest time.Time `json:"newest,omitzero"`
	// Stamp changes whenever a file of that backup does. Jobs of release 0.6 leave it empty.
	Stamp string `json:"stamp,omitempty"`
	// Verified says that the job has just read that backup whole.
	Verified bool `json:"verified,omitempty"`
	// Ending says that the run ends, and so takes no backup whatever the advice.
	Ending bool `json:"ending,omitempty"`
	// Leftover counts only with Ending.
	Leftover Leftover `json:"leftover,omitempty"`
}

// Leftover is the reason why a place keeps expired backups or loses the audit log, or "". It is a word, so that a job
// can put no advice of its own into the status.
type Leftover string

// The reasons.
const (
	OldVersions Leftover = "versions"
	Archived    Leftover = "archived"
	Undeletable Leftover = "undeletable"
	AuditAges   Leftover = "audit"
)

// Remedy returns the cause and the step that ends it.
func (l Leftover) Remedy() string {
	const visible = " for the prefix of the backups, and allow the job s3:GetLifecycleConfiguration"
	switch l {
	case OldVersions:
		return "the bucket keeps versions, so add a lifecycle rule with NoncurrentVersionExpiration" + visible
	case Archived:
		return "the bucket archives them, so add a lifecycle rule with Expiration" + visible
	case AuditAges:
		return "a lifecycle rule archives or deletes the folder audit-* by age, " +
			"so narrow its prefix to the backups, whose names begin with that of the cluster"
	}
	return "the job must be allowed to read and delete them, and its log names the files"
}

// Advice is a node's answer to a backup job that asks what to do.
type Advice struct {
	// Due says why the job is to take a backup now. It is empty if the job is not.
	Due string `json:"due"`
	// Set is when the oldest backup of the newest complete set began. It is zero while sets fail.
	Set time.Time `json:"set"`
	// Verified says that the job has lately verified a backup with the same stamp. Jobs have no memory of their own.
	Verified bool `json:"verified,omitempty"`
	// Leftover is the one that the job has reported last.
	Leftover Leftover `json:"leftover,omitempty"`
}

// Advise tells the node what its backup job has found, and asks what the job is to do.
func (n *Client) Advise(ctx context.Context, place Place) (Advice, error) {
	r, err := n.report(ctx, request{Want: wantAdvice, Place: place})
	r.Advice.Due = printableLine(r.Advice.Due)
	return r.Advice, err
}

// advise answers Client.Advise.
func (s *Source) advise(q *request) (Report, error) {
	switch {
	case s.Replica == nil || s.Advise == nil:
		return Report{}, errNotServing
	case s.Replica.Config().IsPractice():
		return Report{}, errPractice
	}
	return Report{Advice: s.Advise(q.Place, s.Replica.InSync())}, nil
}

// verifyJob returns nil if the node's own backup job has signed. The key counts only on connections from the node's
// machine, so that a copy of its disk gives no later backups.
func (s *Source) verifyJob(conn net.Conn, signedBy func(key []byte) bool) error {
	if !isLocal(conn) {
		return errors.New("the key of a backup job counts only on the machine of its node")
	}
	text, _ := textfile.Read(s.JobKeyFile) // Without the file, no signature is accepted.
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(key) != ed25519.PublicKeySize || !signedBy(key) {
		return errors.New("this is not the key of this node's backup job: run dsvctl install again")
	}
	return nil
}

// isLocal reports whether both ends of a connection are on one machine.
func isLocal(conn net.Conn) bool {
	local, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	remote, _, err := net.SplitHostPort(conn.RemoteAddr().String())
	isRelayed := conn.RemoteAddr().Network() != conn.LocalAddr().Network() // Then it is an address as a proxy sees it.
	return err == nil && !isRelayed && (remote == local || net.ParseIP(remote).IsLoopback())
}
