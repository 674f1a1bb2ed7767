package oidc

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"golang.org/x/oauth2"
)

const (
	callbackPath = "/oidc/callback"
	// browserTimeout is how long a user has to log in.
	browserTimeout = 10 * time.Minute
)

// Browser lets the user log in with a browser on this machine, and waits for that. open takes them to a URL, and must
// not block. The provider sends them back to http://127.0.0.1:PORT/oidc/callback; the port 0 selects a free one.
func (p *Provider) Browser(ctx context.Context, port uint16, open func(url string)) (Tokens, error) {
	if p.oauth.Endpoint.AuthURL == "" {
		return Tokens{}, errors.New("the provider offers no login in a browser")
	}
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
	if err != nil {
		return Tokens{}, fmt.Errorf("cannot wait for the browser; choose another port: %w", err)
	}
	oauth := p.oauth
	oauth.RedirectURL = "http://" + listener.Addr().String() + callbackPath
	state := rand.Text()
	verifier := oauth2.GenerateVerifier()
	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(verifier)}
	if p.consent {
		options = append(options, oauth2.ApprovalForce)
	}
	open(oauth.AuthCodeURL(state, options...))

	answer, err := awaitCallback(ctx, listener, state)
	if err != nil {
		return Tokens{}, explain(err)
	}
	if answer.Has("error") {
		return Tokens{}, refusal(answer.Get("error"), answer.Get("error_description"))
	}
	return tokensOf(oauth.Exchange(p.context(ctx), answer.Get("code"), oauth2.VerifierOption(verifier)))
}

// awaitCallback returns the query of the first request that has the state, and closes the listener.
// Any web page can send other requests, so those do not stop the wait.
func awaitCallback(ctx context.Context, listener net.Listener, state string) (url.Values, error) {
	answers := make(chan url.Values, 1)
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+callbackPath, func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		if subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(state)) != 1 {
			http.Error(w, "This is not the login that dsvctl waits for.", http.StatusBadRequest)
			return
		}
		const page = "You can close this page. The terminal shows the result of your login.\n"
		w.Header().Set("Content-Length", strconv.Itoa(len(page))) // With a length, the page is complete once it is flushed.
		fmt.Fprint(w, page)
		_ = http.NewResponseController(w).Flush() // The login counts even if the browser has left.
		select {
		case answers <- query:
		default:
		}
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: requestTimeout}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer serving.Wait()
	defer server.Close()

	ctx, cancel := context.WithTimeout(ctx, browserTimeout)
	defer cancel()
	select {
	case answer := <-answers:
		return answer, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
