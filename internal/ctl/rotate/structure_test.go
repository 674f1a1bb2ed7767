package rotate

import (
	"testing"

	"github.com/dsvault/dsv"
)

func TestWhatARandomValueMayReplace(t *testing.T) {
	shape := PasswordFormat{Length: 7, Symbols: "=;"}
	for value, want := range map[string]bool{
		"": true, "hunter2": true, "12345": true, "{brace": true, "correct horse battery": true, "base64:YWJj==": true,
		"YWJjZA\nYWJjZA==\n": true, "\xff\x00 a=b c=d": true, "a=b;c=d": true,

		` {"user": "app"}`: false, "\ufeff{}": false, `["a"]`: false, "<key>a</key>": false, "jdbc:mysql://db/shop": false,
		"-----BEGIN PRIVATE KEY-----\nYWJj": false, "user: app\npassword: old": false, "Server=db;Password=old": false,
	} {
		if err := shape.refuseStructure(dsv.SecretOf([]byte(value))); (err == nil) != want {
			t.Errorf("%q: %v", value, err)
		}
	}
}
