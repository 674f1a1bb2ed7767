package metrics

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/dsvault/dsv/internal/base/limit"
)

// maxScrapers bounds the connections of a metrics port. A keeper has little memory, and loses its shares if it runs
// out.
const maxScrapers = 16

// Serve serves /metrics and /livez on l, for a process that has no API. It speaks plain HTTP and asks for no
// token, so report must add nothing that is confidential. The returned function closes l and all connections.
func Serve(l net.Listener, report func(Add), log *slog.Logger) (stop func()) {
	runtime := prometheus.NewRegistry()
	runtime.MustRegister(Runtime())
	mux := http.NewServeMux() // GET also matches HEAD.
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		own := prometheus.NewRegistry()
		report(To(own))
		options := promhttp.HandlerOpts{DisableCompression: true} // A compressor takes a megabyte.
		promhttp.HandlerFor(prometheus.Gatherers{runtime, own}, options).ServeHTTP(w, r)
	})
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })

	var conns limit.Conns
	server := &http.Server{
		Handler:        mux,
		ReadTimeout:    5 * time.Second,
		WriteTimeout:   time.Minute,
		IdleTimeout:    2 * time.Minute,
		MaxHeaderBytes: 4 << 10,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ConnState: func(conn net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				conns.AddByHost(conn, maxScrapers)
			case http.StateClosed:
				conns.Remove(conn)
			}
		},
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("metrics are no longer served", "err", err)
		}
	})
	return func() {
		_ = server.Close()
		serving.Wait()
	}
}
