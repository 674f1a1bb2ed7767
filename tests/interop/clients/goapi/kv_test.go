// Package goapi uses KV v2 through Vault's Go client. ../clients_test.go explains MODE and MOUNT.
package goapi

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
)

const db = "my app/db"

type fields = map[string]any

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func want(t *testing.T, got any, text string) {
	t.Helper()
	if fmt.Sprint(got) != text {
		t.Errorf("got %v, want %s", got, text)
	}
}

func TestKV(t *testing.T) {
	mount := os.Getenv("MOUNT")
	if mount == "" {
		t.Fatal("make test-clients runs this")
	}
	ctx := t.Context()
	client := must(api.NewClient(nil))
	kv := client.KVv2(mount)
	if os.Getenv("MODE") == "all" {
		must(client.Logical().Write(mount+"/config", fields{"max_versions": 5}))
		want(t, must(client.Logical().Read(mount + "/config")).Data["max_versions"], "5")
		write(t, kv)
		want(t, must(client.Sys().ListMounts())[mount+"/"].Options, "map[version:2]")
	}

	want(t, must(client.Sys().Health()).Sealed, "false")
	want(t, must(must(client.Auth().Token().LookupSelf()).TokenID()), client.Token())
	latest := must(kv.Get(ctx, db))
	want(t, latest.Data, "map[password:two port:5432]")
	want(t, latest.CustomMetadata, "map[a:b c:d]")
	want(t, must(kv.GetVersion(ctx, db, 1)).Data["password"], "one")
	want(t, must(kv.GetMetadata(ctx, db)).DeleteVersionAfter, "3h0m0s")
	want(t, must(kv.GetVersionsAsList(ctx, db))[2].Destroyed, "true")
	want(t, must(client.Logical().List(mount + "/metadata")).Data["keys"], "[my app/]")
	want(t, must(client.Logical().Read(mount + "/subkeys/" + db)).Data["subkeys"], "map[password:<nil> port:<nil>]")
}

func write(t *testing.T, kv *api.KVv2) {
	ctx := t.Context()
	must(kv.Put(ctx, db, fields{"port": 5432, "password": "one"}, api.WithCheckAndSet(0)))
	_, err := kv.Put(ctx, db, fields{}, api.WithCheckAndSet(0))
	if refusal, ok := errors.AsType[*api.ResponseError](err); !ok || refusal.StatusCode != 400 {
		t.Errorf("a wrong check-and-set: %v", err)
	}
	must(kv.Patch(ctx, db, fields{"password": "two"}))
	must(kv.Patch(ctx, db, fields{"password": "three"}, api.WithMergeMethod(api.KVMergeMethodReadWrite)))
	want(t, must(kv.Rollback(ctx, db, 2)).VersionMetadata.Version, "4")

	check(kv.Delete(ctx, db))
	check(kv.DeleteVersions(ctx, db, []int{1}))
	for _, deleted := range []*api.KVSecret{must(kv.Get(ctx, db)), must(kv.GetVersion(ctx, db, 1))} {
		if deleted.Data != nil || deleted.VersionMetadata.DeletionTime.IsZero() {
			t.Errorf("a deleted version: %+v", deleted)
		}
	}
	check(kv.Undelete(ctx, db, []int{1, 4}))
	check(kv.Destroy(ctx, db, []int{3}))

	check(kv.PutMetadata(ctx, db, api.KVMetadataPutInput{
		MaxVersions: 7, CASRequired: true, DeleteVersionAfter: 3 * time.Hour, CustomMetadata: fields{"a": "b"},
	}))
	check(kv.PatchMetadata(ctx, db, api.KVMetadataPatchInput{CustomMetadata: fields{"c": "d"}}))

	must(kv.Put(ctx, "gone", fields{}))
	check(kv.DeleteMetadata(ctx, "gone"))
	_, readErr := kv.Get(ctx, "gone")
	_, patchErr := kv.Patch(ctx, "gone", fields{})
	if !errors.Is(readErr, api.ErrSecretNotFound) || !errors.Is(patchErr, api.ErrSecretNotFound) {
		t.Errorf("a missing secret: read %v, patch %v", readErr, patchErr)
	}
}
