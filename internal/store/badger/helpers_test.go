package badger

import (
	"bytes"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store/storetest"
)

func testKey() dsv.Secret { return dsv.SecretOf(bytes.Repeat([]byte{7}, 32)) }

func openTest(t testing.TB, dir string, opt Options) *Store {
	t.Helper()
	opt.Dir, opt.EncryptionKey = dir, testKey()
	s, err := Open(opt)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

var (
	begin   = storetest.Begin
	put     = storetest.Put
	must    = storetest.Must
	wantErr = storetest.WantErr
	same    = storetest.Same
	get     = storetest.Get
	getIn   = storetest.GetIn
)
