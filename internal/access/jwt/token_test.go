package jwt

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

func compact(header, payload string) string {
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(header)) + "." + encode([]byte(payload)) + ".c2lnbmF0dXJl"
}

const rs256 = `{"alg":"RS256"}`

var unreadable = map[string]struct{ text, says string }{
	"empty":             {"", "three parts"},
	"many dots":         {strings.Repeat(".", dsv.MaxJWT), "three parts"},
	"huge":              {compact(rs256, `{"a":"`+strings.Repeat("a", dsv.MaxJWT)+`"}`), "longer than"},
	"JWE":               {"a.b.c.d.e", "JWE"},
	"JSON form":         {`{"payload":"a.b.c"}`, "base64url"},
	"padding":           {compact(rs256, "{}") + "==", "base64url"},
	"line end inside":   {strings.Replace(compact(rs256, "{}"), ".", ".\n", 1), "base64url"},
	"none":              {compact(`{"alg":"none"}`, "{}"), `"none"`},
	"HS256":             {compact(`{"alg":"HS256"}`, "{}"), `"HS256"`},
	"PS256":             {compact(`{"alg":"PS256"}`, "{}"), `"PS256"`},
	"EdDSA":             {compact(`{"alg":"EdDSA"}`, "{}"), `"EdDSA"`},
	"other case":        {compact(`{"ALG":"RS256"}`, "{}"), "algorithm"},
	"crit":              {compact(`{"alg":"RS256","crit":["x"],"x":1}`, "{}"), "crit"},
	"two algorithms":    {compact(`{"alg":"none","alg":"RS256"}`, "{}"), "unique names"},
	"duplicate claim":   {compact(rs256, `{"sub":"a","s\u0075b":"b"}`), "unique names"},
	"nested duplicate":  {compact(rs256, `{"k":{"a":1,"a":2}}`), "unique names"},
	"not UTF-8":         {compact(rs256, "{\"sub\":\"\xff\"}"), "payload"},
	"half a surrogate":  {compact(rs256, `{"sub":"\ud800"}`), "payload"},
	"null":              {compact(rs256, "null"), "payload"},
	"list":              {compact(rs256, "[]"), "payload"},
	"data after object": {compact(rs256, "{}{}"), "payload"},
}

func TestParseRefuses(t *testing.T) {
	for name, tt := range unreadable {
		_, _, err := Parse([]byte(tt.text))
		if dsv.CodeOf(err) != dsv.CodeLoginRefused || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s: %v, want a refusal with %s", name, err, tt.says)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(compact(rs256, `{"exp":1}`) + "\r\n"))
	for _, tt := range unreadable {
		f.Add([]byte(tt.text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		token, signature, err := Parse(text)
		if err != nil {
			return
		}
		token.CheckTimes(time.Unix(1000, 0), time.Hour)
		again := base64.RawURLEncoding.AppendEncode(append(token.Unsigned, '.'), signature.Reveal())
		if !bytes.Equal(again, bytes.TrimSpace(text)) {
			t.Errorf("%q is accepted as another spelling of %q", text, again)
		}
	})
}

func TestCheckTimes(t *testing.T) {
	for _, tt := range []struct {
		claims string
		maxAge time.Duration
		want   dsv.Code
	}{
		{`"exp":941`, 0, ""},
		{`"exp":940.5`, 0, ""},
		{`"exp":940`, 0, dsv.ReasonExpired},
		{`"exp":0`, 0, dsv.ReasonExpired},
		{`"exp":253402300799`, 0, ""},
		{`"iat":1000`, 0, dsv.ReasonClaimMissing},
		{`"exp":null`, 0, dsv.ReasonMalformed},
		{`"exp":"2000"`, 0, dsv.ReasonMalformed},
		{`"exp":-1`, 0, dsv.ReasonMalformed},
		{`"exp":1e400`, 0, dsv.ReasonMalformed},
		{`"exp":2000,"nbf":1060`, 0, ""},
		{`"exp":2000,"nbf":1061`, 0, dsv.ReasonNotYetValid},
		{`"exp":2000,"nbf":253402300799`, 0, dsv.ReasonNotYetValid},
		{`"exp":2000,"iat":1061`, 0, dsv.ReasonNotYetValid},
		{`"exp":2000,"iat":1`, 0, ""},
		{`"exp":2000,"iat":880`, time.Minute, ""},
		{`"exp":2000,"iat":879`, time.Minute, dsv.ReasonTooOld},
		{`"exp":2000`, time.Minute, dsv.ReasonClaimMissing},
	} {
		token, _ := parse(t, compact(rs256, "{"+tt.claims+"}"))
		var got dsv.Code
		for _, fault := range token.CheckTimes(time.Unix(1000, 0), tt.maxAge) {
			got += fault.Code
		}
		if got != tt.want {
			t.Errorf("%s at 1000: %q, want %q", tt.claims, got, tt.want)
		}
	}
}
