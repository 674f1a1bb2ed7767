package api_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// instant answers reads and writes at once.
type instant struct {
	*apitest.Gateway
	found dsv.Found
}

func (v instant) Get(context.Context, *gateway.Session, dsv.Path, dsv.ReadOptions) (dsv.Found, error) {
	f := v.found
	f.Value = dsv.SecretOf(make([]byte, 256))
	return f, nil
}

func (v instant) Write(context.Context, *gateway.Session, dsv.Namespace, dsv.Op, gateway.Meta) (dsv.Written, error) {
	return dsv.Written{Namespace: "team-a/app", Key: "DB_PASSWORD", Version: 1, ValidFrom: dsv.Time{Time: apitest.Epoch}, Operation: dsv.TxIDOf(1, 1, "n1", nil).String()}, nil
}

func newInstant() instant {
	at := dsv.Time{Time: apitest.Epoch}
	return instant{apitest.New(), dsv.Found{Namespace: "team-a/app", Key: "DB_PASSWORD", Version: 3, RequestedAt: at, Author: "token:0123456789abcdef", PaddedSize: 256, State: dsv.VersionCurrent, ValidFrom: at}}
}

// discard is a ResponseWriter that keeps nothing.
type discard struct{ h http.Header }

func (d *discard) Header() http.Header         { return d.h }
func (d *discard) Write(b []byte) (int, error) { return len(b), nil }
func (d *discard) WriteHeader(int)             {}

func BenchmarkHandler(b *testing.B) {
	v := newInstant()
	h := apitest.Serve(b, v, nil).Server.Handler()
	token := "Bearer " + v.Token(auth.AllVerbs, "")
	body := `{"value":"` + strings.Repeat("AAAA", 85) + `AA=="}`
	for _, method := range []string{"GET", "POST"} {
		b.Run(method, func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				r := httptest.NewRequest(method, "/v1/ns/team-a%2Fapp/secrets/DB_PASSWORD", nil)
				r.Header["Authorization"] = []string{token}
				if method == "POST" {
					r.Header["Content-Type"] = []string{"application/json"}
					r.Body, r.ContentLength = http.NoBody, int64(len(body))
					r.Body = readCloser{bytes.NewReader([]byte(body))}
				}
				h.ServeHTTP(&discard{http.Header{}}, r)
			}
		})
	}
}

type readCloser struct{ *bytes.Reader }

func (readCloser) Close() error { return nil }

// BenchmarkTLS is one keep-alive connection per worker through the client.
func BenchmarkTLS(b *testing.B) {
	v := newInstant()
	n := apitest.Serve(b, v, nil)
	c := apitest.NewClient(b, v.Token(auth.AllVerbs, ""), n)
	p := apitest.MustPath(b, "team-a/app", "DB_PASSWORD")
	b.Run("get", func(b *testing.B) {
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				if _, err := c.Get(context.Background(), p, nil); err != nil {
					b.Error(err)
				}
			}
		})
	})
	b.Run("create", func(b *testing.B) {
		value := dsv.SecretOf(make([]byte, 256))
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				if _, err := c.Create(context.Background(), p, value, nil); err != nil {
					b.Error(err)
				}
			}
		})
	})
}

// BenchmarkBesideSlowRequests is what a caller waits for a read, alone and while another one has
// 1,100 requests under way of which a byte comes now and then.
func BenchmarkBesideSlowRequests(b *testing.B) {
	v := newInstant()
	n := apitest.Serve(b, v, nil)
	c, slow := apitest.NewClient(b, v.Token(auth.AllVerbs, ""), n), v.Token(auth.Read, "other")
	read := func(b *testing.B) {
		took := make([]time.Duration, b.N)
		for i := range took {
			start := time.Now()
			if _, err := c.Get(b.Context(), apitest.MustPath(b, "team-a/app", "DB_PASSWORD"), nil); err != nil {
				b.Fatal(err)
			}
			took[i] = time.Since(start)
		}
		slices.Sort(took)
		b.ReportMetric(float64(took[b.N/2].Microseconds()), "p50-us")
		b.ReportMetric(float64(took[b.N*99/100].Microseconds()), "p99-us")
	}
	b.Run("quiet", read)
	var conns []net.Conn
	for range 1100 {
		conn, err := tls.Dial("tcp", strings.TrimPrefix(n.URL, "https://"), &tls.Config{RootCAs: n.Roots})
		if err != nil {
			b.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "POST /v1/ns/other/batch HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: 1000000\r\n\r\n{", slow)
		conns = append(conns, conn)
	}
	ctx, stop := context.WithCancel(b.Context())
	var drip sync.WaitGroup
	defer drip.Wait()
	defer stop()
	drip.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = conns[i%len(conns)].Write([]byte(" "))
			time.Sleep(time.Millisecond)
		}
	})
	b.Run("beside", read)
}
