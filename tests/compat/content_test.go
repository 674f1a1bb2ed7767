package compat

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/compat/release"
)

// content is everything that a cluster tells about its secrets and tokens.
type content struct {
	Secrets map[string]secret    // by "namespace:key"
	Tokens  map[string]dsv.Token // by name and ID, without revoked ones

	// These are empty unless the site is extended.
	Metadata map[string]dsv.Metadata        // by "namespace:key"
	Limits   map[string]dsv.NamespaceLimits // by namespace
	Policy   dsv.Policy

	// These are empty unless the site has level 6.
	Mounts    []dsv.Mount
	Protected dsv.Protected
}

type secret struct {
	Listed   dsv.Name
	Versions []dsv.Version     // with their intervals and authors
	Authors  map[string]string // the names of the authors' tokens
	Values   []string          // the fingerprint of each version, or destroyed, or hidden
}

// These stand for the values that nobody can read.
const (
	destroyed = "(destroyed)"
	hidden    = "(deleted)"
)

func fingerprint(value string) string {
	if value == destroyed || value == hidden {
		return value
	}
	return fmt.Sprintf("%d bytes, SHA-256 %x", len(value), sha256.Sum256([]byte(value)))
}

// readContent reads every version of every secret, and every setting, through one node. Names and histories come from
// that node's own store, so that no other node can make up for a loss.
func (s site) readContent(t *testing.T, endpoint string) content {
	t.Helper()
	c := s.client(t, s.lay.Token(), endpoint)
	all := content{Secrets: map[string]secret{}, Tokens: map[string]dsv.Token{}}
	everything := &dsv.ListOptions{Deleted: true, Limit: dsv.MaxList, Consistency: dsv.Index}
	namespaces, err := c.Namespaces(t.Context(), everything)
	must(t, err)
	for _, name := range namespaces.Namespaces {
		namespace, err := dsv.ParseNamespace(name)
		must(t, err)
		names, err := c.List(t.Context(), namespace, everything)
		must(t, err)
		for _, listed := range names.Names {
			all.Secrets[name+":"+listed.Key] = readSecret(t, c, name, listed, dsv.Index)
		}
	}
	tokens, err := c.ListTokens(t.Context())
	must(t, err)
	for _, token := range tokens {
		token.Roles = listOf(token.Roles, token.Role)
		all.Tokens[token.Name+" "+token.ID] = token
	}
	if s.extended {
		all.readExtended(t, c)
	}
	if s.level6 {
		all.Mounts, err = c.Mounts(t.Context(), "")
		must(t, err)
		all.readProtected(t, s, c)
	}
	return all
}

// listOf returns the roles that a node has named. One of an earlier release names only a single role.
func listOf(list []string, single string) []string {
	if list == nil && single != "" {
		return []string{single}
	}
	return list
}

func readSecret(t *testing.T, c *client.Client, namespace string, listed dsv.Name, consistency dsv.Consistency) secret {
	t.Helper()
	path, err := dsv.ParsePath(namespace, listed.Key)
	must(t, err)
	history, err := c.History(t.Context(), path, &dsv.ReadOptions{Consistency: consistency})
	must(t, err)
	s := secret{Listed: listed, Versions: history.Versions, Authors: history.Authors}
	for _, version := range history.Versions {
		found, err := c.Get(t.Context(), path, &dsv.ReadOptions{Version: version.Version})
		if version.State == dsv.VersionDestroyed && dsv.CodeOf(err) == dsv.CodeDestroyed {
			s.Values = append(s.Values, destroyed)
			continue
		}
		if !version.DeletedAt.IsZero() && dsv.CodeOf(err) == dsv.CodeDeleted {
			s.Values = append(s.Values, hidden)
			continue
		}
		must(t, err)
		s.Values = append(s.Values, fingerprint(string(found.Value.Reveal())))
	}
	return s
}

// diff returns the differences between two contents, or "".
func (c content) diff(other content) string {
	return cmp.Diff(c, other)
}

// sample is a set of secrets and tokens in every state, below one namespace.
type sample struct {
	namespace    string
	values       map[string][]string // of each version, by "namespace:key"
	deleted      []string
	activeToken  string // the file of a token that may read the namespace
	revokedToken string // the file of a token that could
	roleToken    string // of an extended site: the file of a token whose role may read the namespace
	rotations    string // of a site of level 6: the folder with rotationFile and its target
	recordsToken string // of a site of level 7: the file of a token that may read the rotation's record, but not its secret
}

// writeSample stores a sample with the dsvctl in bin.
func writeSample(t *testing.T, s site, bin, namespace string) sample {
	t.Helper()
	written := sample{namespace: namespace, values: map[string][]string{}}
	put := func(key string, values ...string) string {
		t.Helper()
		path := namespace + key
		for _, value := range values {
			_, err := s.ctl(t, bin, value, "secret", "put", path, "-", "--exact", "--allow-empty")
			must(t, err)
		}
		written.values[path] = append(written.values[path], values...)
		return path
	}
	large := make([]byte, 300<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large)

	put(":PLAIN", "one", "two\n", "three")
	put("/below:ODD", "", "\x00\xff\r\n", string(large))

	path := put(":DELETED", "gone")
	s.mustCtl(t, bin, "secret", "delete", path)
	written.deleted = append(written.deleted, path)

	path = put(":UNDELETED", "back")
	s.mustCtl(t, bin, "secret", "delete", path)
	s.mustCtl(t, bin, "secret", "undelete", path)

	path = put(":PARTLY", "leaked", "kept")
	s.mustCtl(t, bin, "secret", "destroy", path, "--versions", "1", "--yes")
	written.values[path][0] = destroyed

	path = put("/below:WHOLLY", "leaked")
	s.mustCtl(t, bin, "secret", "destroy", path, "--all", "--yes")
	written.values[path][0] = destroyed
	written.deleted = append(written.deleted, path)

	createToken := func(name string) string {
		t.Helper()
		file := filepath.Join(t.TempDir(), name)
		s.mustCtl(t, bin, "token", "create", "--name", namespace+"-"+name, "--prefix", namespace,
			"--verb", "read,list", "--ttl", "30d", "--out", file)
		return file
	}
	written.activeToken = createToken("active")
	written.revokedToken = createToken("revoked")
	s.mustCtl(t, bin, "token", "revoke", tokenID(t, s, namespace+"-revoked"))
	if s.extended {
		written.writeExtended(t, s, bin)
	}
	if s.level6 {
		written.writeMounts(t, s, bin)
		written.writeProtected(t, s, bin)
		written.writeRotations(t, s, bin)
	}
	if s.level7 {
		written.writeLock(t, s, bin)
		written.writeEndToEndIssuer(t, s, bin)
		written.writeRecordsToken(t, s, bin)
		written.writeTrails(t, s, bin)
	}
	return written
}

// commands returns a function that runs the dsvctl in bin. In its command, NS stands for the sample's namespace.
func (written sample) commands(t *testing.T, s site, bin string) func(stdin, command string, more ...string) {
	return func(stdin, command string, more ...string) {
		t.Helper()
		args := strings.Fields(strings.ReplaceAll(command, "NS", written.namespace))
		_, err := s.ctl(t, bin, stdin, append(args, more...)...)
		must(t, err)
	}
}

// path returns the path of a name in which NS stands for the sample's namespace.
func (written sample) path(t *testing.T, name string) dsv.Path {
	t.Helper()
	namespace, key, _ := strings.Cut(strings.ReplaceAll(name, "NS", written.namespace), ":")
	path, err := dsv.ParsePath(namespace, key)
	must(t, err)
	return path
}

func tokenID(t *testing.T, s site, name string) string {
	t.Helper()
	tokens, err := s.client(t, s.lay.Token(), s.endpoints...).ListTokens(t.Context())
	must(t, err)
	i := slices.IndexFunc(tokens, func(token dsv.Token) bool { return token.Name == name })
	if i < 0 {
		t.Fatalf("there is no token %s", name)
	}
	return tokens[i].ID
}

// check fails the test unless all has the sample's values and deletions, and the site honours the sample's tokens.
func (written sample) check(t *testing.T, s site, all content) {
	t.Helper()
	for path, values := range written.values {
		var want []string
		for _, value := range values {
			want = append(want, fingerprint(value))
		}
		got := all.Secrets[path]
		if !slices.Equal(got.Values, want) || got.Listed.Deleted != slices.Contains(written.deleted, path) {
			t.Errorf("%s is %+v, want the values %q", path, got, want)
		}
	}

	path, err := dsv.ParsePath(written.namespace, "PLAIN")
	must(t, err)
	active := s.client(t, written.activeToken, s.endpoints...)
	if _, err := active.Get(t.Context(), path, nil); err != nil {
		t.Errorf("the active token cannot read: %v", err)
	}
	if _, err := active.Delete(t.Context(), path, nil); dsv.KindOf(err) != dsv.KindDenied {
		t.Errorf("the active token may not delete, and gets: %v", err)
	}
	if written.roleToken != "" {
		written.checkExtended(t, s, all)
	}
	if s.level6 {
		written.checkMounts(t, s, all)
		written.checkRotations(t, s, all)
	}
	if s.level7 {
		written.checkLock(t, s)
		written.checkAttachment(t, s)
		written.checkTrails(t, s, all)
	}
	revoked := s.client(t, written.revokedToken, s.endpoints...)
	if _, err := revoked.Get(t.Context(), path, nil); dsv.KindOf(err) != dsv.KindUnauthenticated {
		t.Errorf("the revoked token gets: %v", err)
	}
}

// useLevel7 does what depends on the sample's state of level 7, and so changes it. The sample fails check afterwards.
func (written sample) useLevel7(t *testing.T, s site) {
	t.Run("a lock keeps versions until it is lifted", func(t *testing.T) { written.writeUnderLock(t, s) })
	t.Run("a job logs in end to end", func(t *testing.T) { written.logInEndToEnd(t, s, release.Tree.Bin(t)) })
	t.Run("a purge takes the record along", func(t *testing.T) { written.purgeRotated(t, s) })
	t.Run("an import goes on with its limits", func(t *testing.T) { written.continueImport(t, s) })
}

// expectContent fails the test unless each node of the site has exactly the content want, with the given samples.
func expectContent(t *testing.T, s site, want content, samples ...sample) {
	t.Helper()
	for _, endpoint := range s.endpoints {
		got := s.readContent(t, endpoint)
		if diff := want.diff(got); diff != "" {
			t.Fatalf("%s has other content (-old +new):\n%s", endpoint, diff)
		}
	}
	for _, written := range samples {
		written.check(t, s, want)
	}
}

// content reads everything through the first node.
func (s site) content(t *testing.T) content {
	t.Helper()
	return s.readContent(t, s.endpoints[0])
}
