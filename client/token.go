package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	tokenMaxAge    = time.Second // how long a token is used before its file is read again
	rewriteWait    = time.Second // how long a refused call waits for a token file that is being rewritten
	rewritePoll    = 50 * time.Millisecond
	tokenLength    = 64 // of every token that dsvctl makes
	maxTokenFile   = 64 << 10
	tokenFileField = "token file"
)

var errEmptyTokenFile = errors.New("is empty")

// credentials supply the token of each call. The contexts have deadlines.
type credentials interface {
	// get returns the token to send, or "" if the client has none.
	get(ctx context.Context) (string, error)
	// replace returns the token to send after a node has refused one. It may be that same token.
	replace(ctx context.Context, refused string) (string, error)
}

// tokenSource holds the client's token, and follows the token file if there is one. It opens the file by
// name each time, so it sees a rename, a rewrite in place and a swapped symbolic link alike.
type tokenSource struct {
	file string // absolute; "" if the token never changes

	mu     sync.Mutex
	token  string
	readAt time.Time
}

// newTokenSource reads the first token. A configuration without a token is valid.
func newTokenSource(cfg Config) (*tokenSource, *dsv.Error) {
	s := &tokenSource{token: string(cfg.Token.Reveal()), readAt: time.Now()}
	if cfg.TokenFile != "" {
		if s.token != "" {
			return nil, dsv.Invalid("token", "is given twice: use one of Token and TokenFile")
		}
		var err error
		if s.token, err = readTokenFile(cfg.TokenFile); err != nil {
			invalid := dsv.Invalid(tokenFileField, cfg.TokenFile+" "+err.Error())
			invalid.Err = err
			return nil, invalid
		}
		if !isStream(cfg.TokenFile) {
			s.file = absolute(cfg.TokenFile)
		}
	}
	if fault := tokenFault(s.token); fault != "" {
		return nil, dsv.Invalid("token", fault)
	}
	return s, nil
}

func (s *tokenSource) get(context.Context) (string, error) { return s.current(), nil }

// current returns the token to send, or "" if the client has none.
func (s *tokenSource) current() string {
	if s.file == "" {
		return s.token
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.readAt) >= tokenMaxAge {
		_ = s.reload() // the last token may still be valid; replace reports the error once it is not
	}
	return s.token
}

// replace returns the file's token after a node has refused a token. The result may be that same token.
// The error says why the file has no token.
func (s *tokenSource) replace(ctx context.Context, refused string) (string, error) {
	if s.file == "" {
		return refused, nil
	}
	ctx, cancel := context.WithTimeout(ctx, rewriteWait)
	defer cancel()
	for {
		s.mu.Lock()
		err := s.reload()
		token := s.token
		s.mu.Unlock()
		if err == nil || token != refused {
			return token, nil
		}
		if !sleep.For(ctx, rewritePoll) {
			return "", fmt.Errorf("%s %s %w", tokenFileField, s.file, err)
		}
	}
}

// reload takes the file's token, or keeps the last one and says why. The caller holds s.mu.
func (s *tokenSource) reload() error {
	s.readAt = time.Now()
	if isStream(s.file) {
		return errors.New("is no longer a regular file")
	}
	token, err := readTokenFile(s.file)
	if err != nil {
		return err
	}
	if fault := tokenFault(token); fault != "" {
		return errors.New("has a text that " + fault)
	}
	if len(token) < tokenLength && len(s.token) == tokenLength { // a writer is halfway through
		return errors.New("has only a part of a token")
	}
	s.token = token
	return nil
}

// readTokenFile returns the file's text as a token. The error continues a sentence that begins with the file.
func readTokenFile(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", errors.Unwrap(err))
	}
	defer f.Close()
	text, err := dsv.ReadSecret(f, maxTokenFile)
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", err)
	}
	defer text.Wipe()
	token := string(TokenOf(text.Reveal()).Reveal())
	if token == "" {
		return "", errEmptyTokenFile
	}
	return token, nil
}

// tokenFault says why a text must not be sent to a node. It returns "" for a token and for no text.
func tokenFault(token string) string {
	switch {
	case strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r > '~' }):
		return "has a character that no token has"
	case strings.HasPrefix(token, dsv.AdminPrefix):
		return "is an administrator's, which signs changes and is never sent, or one for backups: " +
			"use another one here, like the file named token that dsvctl init made"
	case token != "" && !strings.HasPrefix(token, "dsv."): // it may be a key, which no node must see
		return `does not begin with "dsv.", so it is no token and was not sent`
	}
	return ""
}

// isStream reports whether name is a pipe, a device or the like, where a second read could block.
func isStream(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.Mode().IsRegular()
}

// absolute keeps a relative name valid if the program changes its directory. It does not clean the
// name, because ".." after a symbolic link would then lead elsewhere.
func absolute(name string) string {
	dir, err := os.Getwd()
	if err != nil || filepath.IsAbs(name) {
		return name
	}
	return dir + string(filepath.Separator) + name
}
