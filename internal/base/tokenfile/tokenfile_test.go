package tokenfile

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"
)

func jwt(key string, life time.Duration, signature int) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(life).Unix())
	return encode([]byte(`{"kid":"`+key+`"}`)) + "." + encode(claims) + "." + strings.Repeat("s", signature)
}

func TestNoPartOfAJWTReplacesTheLastOne(t *testing.T) {
	var last Last
	first, second := jwt("a", time.Hour, 342), jwt("a", 2*time.Hour, 342)
	last.Choose(first)
	for n := range len(second) {
		if last.Choose(second[:n]) != first {
			t.Fatalf("%d of %d bytes were taken", n, len(second))
		}
	}
	for _, next := range []string{second, jwt("a shorter key", time.Hour, shortestSignature), "opaque", "op", jwt("a", -time.Hour, 342), ""} {
		if got := last.Choose(next); got != next {
			t.Errorf("%q in the place of %q", got, next)
		}
	}
}
