package vault

import (
	"net/http"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// versionState is a version in the metadata of its secret.
type versionState struct {
	Created   string `json:"created_time"`
	Deletion  string `json:"deletion_time"` // lies ahead if the version will expire
	Destroyed bool   `json:"destroyed"`
}

// versionInfo is a version in the response to a read or a write.
type versionInfo struct {
	versionState
	Version uint64            `json:"version"`
	Custom  map[string]string `json:"custom_metadata"`
}

// described is what the response to a read has beside its content.
type described struct {
	Metadata versionInfo `json:"metadata"`
}

func stateOf(e gateway.Entry) versionState {
	state := versionState{Deletion: timestamp(e.DeletionTime), Destroyed: e.State == dsv.VersionDestroyed}
	if len(e.Intervals) > 0 {
		state.Created = timestamp(e.Intervals[0].From)
	}
	return state
}

func infoOf(e gateway.Entry) versionInfo {
	return versionInfo{versionState: stateOf(e), Version: e.Version.Version, Custom: customMetadata(e.Labels)}
}

func timestamp(t dsv.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// entry reads a version, or the last one if version is not positive. Its value is the JSON object that clients see,
// and the caller wipes it.
func (c *call) entry(version int) (gateway.Entry, error) {
	e, err := c.Gateway.Secrets.Entry(c.Context(), c.Session, c.Path, uint64(max(version, 0)))
	if err != nil {
		return e, err
	}
	stored := e.Value
	defer stored.Wipe()
	if err := c.checkOwner(c.Path.String(), e.Labels); err != nil {
		return gateway.Entry{}, err
	}
	if !e.Readable {
		return e, nil
	}
	e.Value = dsv.SecretOf(entryOf(stored.Reveal(), e.JSON))
	const copies = 3 // the entry, the response's data, and the response
	if err := c.ChargeMemory(copies * e.Value.Len()); err != nil {
		e.Value.Wipe()
		return gateway.Entry{}, err
	}
	return e, nil
}

// readData is GET {mount}/data/*.
func (c *call) readData() error {
	query := c.query()
	version := query.integer("version")
	if query.err != nil {
		return query.err
	}
	e, err := c.entry(version)
	if isAbsent(err) && c.targetsOtherEngine() {
		return unsupported(noOtherEngines + ". If this is a KV mount, record it with dsvctl mount create")
	}
	if err != nil {
		return err
	}
	defer e.Value.Wipe()
	return c.sendVersion(e, "data", e.Value.Reveal())
}

// readSubkeys is GET {mount}/subkeys/*.
func (c *call) readSubkeys() error {
	query := c.query()
	version := query.integer("version")
	depth := query.integer("depth")
	if query.err != nil {
		return query.err
	}
	e, err := c.entry(version)
	if err != nil {
		return err
	}
	defer e.Value.Wipe()
	var fields jsonNode
	if e.Readable {
		if fields, err = c.parse(e.Value.Reveal()); err != nil {
			return err
		}
	}
	return c.sendVersion(e, "subkeys", subkeys(fields, depth).marshal())
}

// sendVersion answers with a version's metadata, and its content under a name. A version that is deleted, expired
// or destroyed is a 404 that has the metadata all the same.
func (c *call) sendVersion(e gateway.Entry, name string, content []byte) error {
	if !e.Readable {
		return c.notFound(withMember(name, null, described{infoOf(e)}))
	}
	return c.sendContent(name, content, infoOf(e))
}

// sendContent answers with content under a name, and with its metadata.
func (c *call) sendContent(name string, content []byte, metadata versionInfo) error {
	data := withMember(name, content, described{metadata})
	defer clear(data)
	return c.sendEnvelope(http.StatusOK, data, null)
}
