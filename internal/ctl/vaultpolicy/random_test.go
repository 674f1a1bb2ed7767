package vaultpolicy

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The mounts and names of random policies. The entity has the metadata own=a, which has a variable, and other=ab.
var (
	randomMounts = map[string]int{"secret": 2, "kv/a": 2, "kv/ab": 1}
	randomNames  = []string{"a", "ab", ".b c"}
)

// requests has for each version and verb the endpoints and capabilities that allow it, apart from lists.
var requests = map[int]map[auth.Verb][][2]string{
	1: {auth.Read: {{"", "read"}}, auth.Create: {{"", "create"}}, auth.Update: {{"", "update"}}, auth.Delete: {{"", "delete"}}},
	2: {
		auth.Read:     {{"data", "read"}},
		auth.Create:   {{"data", "create"}},
		auth.Update:   {{"data", "update"}},
		auth.Delete:   {{"data", "delete"}, {"delete", "update"}},
		auth.Undelete: {{"undelete", "update"}},
		auth.Destroy:  {{"destroy", "update"}, {"metadata", "delete"}},
		auth.History:  {{"metadata", "read"}},
	},
}

func randomPolicy(r *rand.Rand, templates bool) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	names := append([]string{"a", "+", "+"}, randomNames...)
	if templates {
		names = append(names, "{{identity.entity.metadata.own}}", "{{ identity.entity.metadata.own }}",
			"{{identity.entity.metadata.other}}", "{{identity.entity.metadata.own}}b", "{{identity.entity.metadata.none}}")
	}
	var text string
	for range 1 + r.IntN(7) {
		segments := []string{pick("secret", "secret", "secret", "/secret", "+", "kv/a", "kv/"+pick(names...))}
		segments = append(segments, pick("data", "data", "metadata", "metadata", "+", "+", "delete", "undelete", "destroy"))
		if r.IntN(4) == 0 {
			segments = []string{pick("kv/ab", "kv/ab", "kv/ab", "kv/+", "+/ab", "kv", "sec", "secret/de", "secret")}
		}
		for range r.IntN(4) {
			segments = append(segments, pick(names...))
		}
		pattern := strings.Replace(strings.Join(segments, "/")+pick("", "", "/", "*", "/*", "/*"), "+*", "*", 1)
		allowed := []string{`"create"`, `"read"`, `"update"`, `"delete"`, `"list"`, `"patch"`}
		allowed = slices.DeleteFunc(allowed, func(string) bool { return r.IntN(2) == 0 })
		body := "capabilities = [" + strings.Join(allowed, ", ") + "]"
		text += fmt.Sprintf("path %q { %s }\n", pattern, pick(body, body, body, body, body, `capabilities = ["deny"]`, `policy = "write"`))
	}
	return text
}

// foldersTo returns all folders down to a depth. Each ends in a slash, but for the top.
func foldersTo(depth int) []string {
	folders := []string{""}
	if depth > 0 {
		for _, name := range randomNames {
			for _, below := range foldersTo(depth - 1) {
				folders = append(folders, name+"/"+below)
			}
		}
	}
	return folders
}

// verdict has the verbs of which OpenBao allows some request on a secret, and those of which it refuses some.
type verdict struct{ allowed, refused auth.Verb }

func (v *verdict) add(verb auth.Verb, allowed bool) {
	if allowed {
		v.allowed |= verb
	} else {
		v.refused |= verb
	}
}

// verdicts asks OpenBao what a user may do with the secrets of a folder.
func (b openBao) verdicts(user openBao, mount, folder string) map[dsv.Path]verdict {
	version := randomMounts[mount]
	listed := path.Join(mount, map[int]string{2: "metadata"}[version], folder) + "/"
	mayList := user.call("LIST", listed, nil).status != http.StatusForbidden

	var paths []string
	for _, key := range randomNames {
		for _, ways := range requests[version] {
			for _, way := range ways {
				paths = append(paths, path.Join(mount, way[0], folder, key))
			}
		}
	}
	has := b.post("sys/capabilities", object{"token": user.token, "paths": sortedSet(paths)}).Data

	all := map[dsv.Path]verdict{}
	for _, key := range randomNames {
		var v verdict
		v.add(auth.List, mayList)
		for verb, ways := range requests[version] {
			for _, way := range ways {
				v.add(verb, slices.Contains(has[path.Join(mount, way[0], folder, key)].([]any), any(way[1])))
			}
		}
		secret, err := dsv.ParsePath(dsv.EscapeSegment(path.Join(mount, folder)), dsv.EscapeKey(key))
		check(b.t, err)
		all[secret] = v
	}
	return all
}

// The imported roles never have a verb that OpenBao refuses, and without templates they have each that it allows.
func TestRandomPoliciesOnOpenBao(t *testing.T) {
	bao := startOpenBao(t)
	for _, mount := range []string{"kv/a", "kv/ab"} {
		bao.post("sys/mounts/"+mount, object{"type": "kv", "options": object{"version": fmt.Sprint(randomMounts[mount])}})
	}
	names := []string{"p0", "p1", "p2"}
	bao.post("auth/token/roles/user", object{"allowed_entity_aliases": "user"})
	login := bao.post("auth/token/create/user", object{"policies": names, "entity_alias": "user"}).Auth
	bao.post(fmt.Sprint("identity/entity/id/", login["entity_id"]), object{"metadata": object{"own": "a", "other": "ab"}})
	user := openBao{t, bao.addr, login["client_token"].(string)}

	var asked, granted int
	for seed := range uint64(long.Choose(12, 200)) {
		r := rand.New(rand.NewPCG(seed, 0))
		templates := seed%3 == 0
		var texts string
		for _, name := range names {
			text := randomPolicy(r, templates)
			bao.policy(name, text)
			texts += "# " + name + "\n" + text
		}
		source, err := bao.read()
		check(t, err)
		options := Options{Sets: [][]string{names}}
		if strings.Contains(texts, "metadata.own") {
			options.Variables = map[string]string{"own": "identity.entity.metadata.own"}
		}
		result, err := Translate(source, options)
		check(t, err)
		caller, excess := callerOfSet(t, result)

		for mount := range randomMounts {
			for _, folder := range append(foldersTo(2), "a/a/a/", "a/ab/a/a/") {
				for secret, want := range bao.verdicts(user, mount, folder) {
					got := caller.VerbsOn(secret)
					tooMuch := got&^want.allowed != 0 || got&want.refused&^excess != 0
					if tooMuch || !templates && got != want.allowed {
						t.Fatalf("seed %d, %v: got [%v] with the excesses [%v]; OpenBao allows [%v] and refuses [%v]\n%s\n%v",
							seed, secret, got, excess, want.allowed, want.refused, texts, caller.Rules())
					}
					asked += len((want.allowed | want.refused).Names())
					granted += len(got.Names())
				}
			}
		}
	}
	t.Logf("%d decisions, of which %d allow", asked, granted)
	if granted < asked/20 {
		t.Error("the policies allow too little to show anything")
	}
}

// callerOfSet returns a caller with the roles that the report names for its only set, and their excesses.
func callerOfSet(t *testing.T, result *Result) (caller *auth.Caller, excess auth.Verb) {
	caller = new(auth.Caller)
	items := readBack(t, result)
	for _, note := range result.Notes {
		for _, name := range strings.Split(note.Detail, " --role ")[1:] {
			role := auth.RoleOf(items["role "+name].(dsv.Role))
			caller.Rights = append(caller.Rights, role.RuleSet().Fill(map[string]string{"own": "a"}))
			for _, f := range result.Excesses {
				if slices.Contains(strings.Fields(f.About), name) {
					verb, err := auth.ParseVerbs([]string{f.Kind})
					check(t, err)
					excess |= verb
				}
			}
		}
	}
	return caller, excess
}
