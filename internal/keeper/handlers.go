package keeper

import (
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/dsvault/dsv"
)

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET "+pathShare, s.route(s.getShare)) // and HEAD
	mux.Handle("PUT "+pathShare, s.route(s.putShare))
	mux.Handle("POST "+pathShare, s.route(s.claimShare))
	return mux
}

// route finds out which node calls, as no one else comes in, and writes the
// answer.
func (s *Server) route(do func(string, *http.Request) (answer, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var a answer
		node, err := s.caller(r)
		if err != nil {
			err = errNotNode
			w.Header().Set("Connection", "close") // the next handshake may show a newer certificate
		} else {
			a, err = do(node, r)
		}
		defer clear(a.body)
		w.Header().Set("Cache-Control", "no-store")
		if err != nil {
			s.refuse(w, err)
			return
		}
		w.Header().Set(headGeneration, strconv.FormatUint(a.generation, 10))
		w.Header().Set(headClaimed, strconv.FormatUint(a.claimed, 10))
		w.Header().Set(headClaim, a.claim)
		w.Header().Set(headDigest, a.digest)
		if id := s.cfg.Identity; id != nil {
			w.Header().Set(headRefuses, strconv.FormatBool(id.Refuses()))
			w.Header().Set(headTrusts, id.Trusts())
		}
		switch {
		case a.stored:
			w.WriteHeader(http.StatusCreated)
		case len(a.body) == 0:
			w.WriteHeader(http.StatusNoContent)
		case r.Method != http.MethodHead:
			w.Header().Set("Content-Type", "application/octet-stream")
			_, _ = w.Write(a.body)
		}
	})
}

func (s *Server) refuse(w http.ResponseWriter, err error) {
	r, ok := errors.AsType[refusal](err)
	if !ok {
		s.log.Error("a share could not be kept", "err", err)
		r = refusal{http.StatusInternalServerError, "the share could not be kept"}
	}
	http.Error(w, r.why, r.status)
}

func (s *Server) caller(r *http.Request) (string, error) {
	if s.cfg.TLS == nil {
		node, err := dsv.ParseNodeID(r.Header.Get(headNode))
		return string(node), err
	}
	return s.cfg.Caller(r.TLS)
}

func (s *Server) getShare(node string, _ *http.Request) (answer, error) { return s.table.get(node) }

func (s *Server) claimShare(node string, r *http.Request) (answer, error) {
	generation, claim, ok := terms(r)
	if !ok || claim == "" {
		return answer{}, errMalformed
	}
	return s.table.claim(node, generation, claim)
}

func (s *Server) putShare(node string, r *http.Request) (answer, error) {
	generation, claim, ok := terms(r)
	if !ok || r.ContentLength < 1 || r.ContentLength > MaxShare {
		return answer{}, errMalformed
	}
	share := make([]byte, r.ContentLength)
	defer clear(share)
	if _, err := io.ReadFull(r.Body, share); err != nil {
		return answer{}, errMalformed
	}
	a, err := s.table.put(node, generation, claim, share)
	if a.stored {
		s.log.Info("keeping a share", "node", node, "generation", generation)
	}
	return a, err
}

// terms reads the generation, which is not 0, and the claim, "" for none.
func terms(r *http.Request) (generation uint64, claim string, ok bool) {
	generation, err := strconv.ParseUint(r.Header.Get(headGeneration), 10, 64)
	claim = r.Header.Get(headClaim)
	return generation, claim, err == nil && generation > 0 && len(claim) <= 64
}
