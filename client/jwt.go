package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/base/tokenfile"
)

const (
	// DefaultAudience is the audience that clients ask for unless another is named. A cluster with an audience of its
	// own refuses it, and dsvctl init prints that one.
	DefaultAudience = dsv.SharedAudience
	// PodTokenFile is where clients look for a projected service account token. They never send a pod's default token
	// on their own, since it also gives access to the Kubernetes API.
	PodTokenFile = "/var/run/secrets/dsv/token"
	// EndToEndPodTokenFile is PodTokenFile for a client with a fingerprint.
	EndToEndPodTokenFile = "/var/run/secrets/dsv-e2e/token"
)

// podRoot is prepended to the paths of a pod's tokens. Only tests set it.
var podRoot string

// JWTSource returns a JWT that is valid now. The client calls it for each login, and wipes the result.
type JWTSource func(ctx context.Context) (dsv.Secret, error)

// JWTText returns the source of a JWT that never changes, such as the ID token of a GitLab job.
func JWTText(jwt string) JWTSource {
	return func(context.Context) (dsv.Secret, error) { return TokenOf([]byte(jwt)), nil }
}

// JWTFile returns a source that reads a file for each login, so the JWT can be rotated. A pipe is read once. While the
// file is empty or has only a part of a JWT, the last complete one is used until it expires.
func JWTFile(name string) JWTSource {
	path := absolute(name)
	var last tokenfile.Last
	read := func() (string, error) {
		text, err := readTokenFile(path)
		if err != nil && err != errEmptyTokenFile {
			return "", err
		}
		if text = last.Choose(text); text == "" {
			return "", err
		}
		return text, nil
	}
	if isStream(path) {
		read = sync.OnceValues(read)
	}
	return func(context.Context) (dsv.Secret, error) {
		text, err := read()
		if err != nil {
			return dsv.Secret{}, fmt.Errorf("the file %s %w", name, err)
		}
		return dsv.SecretOf([]byte(text)), nil
	}
}

// GitHubActions returns a source that requests an ID token from the runner of a GitHub job. The job needs the
// permission "id-token: write". After a network error, a 429 or a 5xx the source retries, up to ten attempts in all.
func GitHubActions(audience string) JWTSource { return gitHubActions(os.Getenv, audience) }

const (
	gitHubURLVariable   = "ACTIONS_ID_TOKEN_REQUEST_URL"
	gitHubTokenVariable = "ACTIONS_ID_TOKEN_REQUEST_TOKEN"

	gitHubAttempts   = 10
	gitHubMinBackoff = 50 * time.Millisecond
	gitHubMaxBackoff = time.Second
)

func gitHubActions(getenv func(string) string, audience string) JWTSource {
	return func(ctx context.Context) (dsv.Secret, error) {
		address, err := url.Parse(getenv(gitHubURLVariable))
		if err != nil || address.Host == "" {
			return dsv.Secret{}, errors.New(`GitHub offers this job no ID token: give it the permission "id-token: write"`)
		}
		query := address.Query()
		query.Set("audience", cmp.Or(audience, DefaultAudience))
		address.RawQuery = query.Encode()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
		if err != nil {
			return dsv.Secret{}, err
		}
		req.Header.Set("Authorization", "Bearer "+getenv(gitHubTokenVariable))
		backoff := gitHubMinBackoff
		for attempt := 1; ; attempt++ {
			jwt, transient, err := requestGitHubToken(req)
			if !transient || attempt == gitHubAttempts || !sleep.For(ctx, backoff) {
				return jwt, err
			}
			backoff = min(2*backoff, gitHubMaxBackoff)
		}
	}
}

// requestGitHubToken sends one request for an ID token. transient reports whether a retry may succeed.
func requestGitHubToken(req *http.Request) (jwt dsv.Secret, transient bool, err error) {
	resp, err := (&http.Client{CheckRedirect: noRedirect}).Do(req)
	if err != nil {
		return dsv.Secret{}, true, fmt.Errorf("asking GitHub for an ID token: %w", err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxTokenFile))
	if err != nil {
		return dsv.Secret{}, true, fmt.Errorf("reading the ID token from GitHub: %w", err)
	}
	var answer struct{ Value string }
	if resp.StatusCode != http.StatusOK || json.Unmarshal(body, &answer) != nil || answer.Value == "" {
		transient = resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode >= http.StatusInternalServerError
		return dsv.Secret{}, transient, fmt.Errorf("GitHub answered with HTTP %d and no ID token", resp.StatusCode)
	}
	return dsv.SecretOf([]byte(answer.Value)), false, nil
}

// JWTFromEnv returns the first source that the environment offers, or nil. getenv is usually [os.Getenv].
//
//  1. DSV_JWT has a JWT. A GitLab job gets it through id_tokens.
//  2. DSV_JWT_FILE names a file.
//  3. In a GitHub job that may have one, an ID token for the audience.
//  4. In a pod that has it, [PodTokenFile].
//
// Package client/spiffe has the source for the SPIFFE Workload API.
func JWTFromEnv(getenv func(string) string, audience string) JWTSource {
	return jwtFromEnv(getenv, audience, podRoot+PodTokenFile)
}

// EndToEndJWTFromEnv is JWTFromEnv for a client with a fingerprint. The audience passes through
// [dsv.EndToEndAudienceFor], and a pod's token is in [EndToEndPodTokenFile].
func EndToEndJWTFromEnv(getenv func(string) string, audience string) JWTSource {
	return jwtFromEnv(getenv, dsv.EndToEndAudienceFor(audience), podRoot+EndToEndPodTokenFile)
}

func jwtFromEnv(getenv func(string) string, audience, podFile string) JWTSource {
	switch {
	case getenv("DSV_JWT") != "":
		return JWTText(getenv("DSV_JWT"))
	case getenv("DSV_JWT_FILE") != "":
		return JWTFile(getenv("DSV_JWT_FILE"))
	case getenv(gitHubURLVariable) != "":
		return gitHubActions(getenv, audience)
	case getenv("KUBERNETES_SERVICE_HOST") != "":
		if _, err := os.Stat(podFile); err == nil {
			return JWTFile(podFile)
		}
	}
	return nil
}

// Fetch calls the source. It refuses a text that is not a JWT, because that may be a key, which no node must see. Any
// error is KindUnauthenticated with [CodeNoJWT].
func (source JWTSource) Fetch(ctx context.Context) (dsv.Secret, error) {
	jwt, err := source(ctx)
	if err == nil && !isJWT(jwt.Reveal()) {
		jwt.Wipe()
		err = errors.New("the text is not a signed JWT of at most 16 KiB, and was not sent")
	}
	if err != nil {
		return dsv.Secret{}, &dsv.Error{Kind: dsv.KindUnauthenticated, Code: CodeNoJWT, Op: "login", Detail: "no JWT", Err: err}
	}
	return jwt, nil
}

// CodeNoJWT is the code of a login that failed because its [JWTSource] did.
const CodeNoJWT dsv.Code = "no_jwt"

func isJWT(text []byte) bool {
	if len(text) > dsv.MaxJWT || bytes.Count(text, []byte(".")) != 2 {
		return false
	}
	encoded, _, _ := bytes.Cut(text, []byte("."))
	header, err := base64.RawURLEncoding.AppendDecode(nil, encoded)
	return err == nil && json.Valid(header)
}
