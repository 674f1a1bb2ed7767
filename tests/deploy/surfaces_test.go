package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

const (
	// showWithin is how soon every surface of a node must show a finding, and its end.
	showWithin  = 10 * time.Second
	scrapeEvery = 5 * time.Second
)

// surface is a place where the first node shows its findings.
type surface struct {
	name   string
	delay  time.Duration            // that it may add to showWithin
	causes func() ([]string, error) // the findings that are no effects, as ID:SEVERITY
}

// get returns the body of a route of the first node, whatever its status.
func (w *watched) get(route string) (string, error) {
	token, err1 := w.Token()
	req, err2 := http.NewRequest(http.MethodGet, w.Endpoint(0)+route, nil)
	if err := errors.Join(err1, err2); err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+string(token.Reveal()))
	resp, err := (&http.Transport{TLSClientConfig: w.Roots(), DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return string(b), err
}

// idsIn returns the two groups of each match. text must have the words of proof, so that an error page has no say.
func idsIn(text, proof, pattern string) ([]string, error) {
	if !strings.Contains(text, proof) {
		return nil, fmt.Errorf("the answer is %.300q", text)
	}
	return lists.Map(regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1), func(m []string) string { return m[1] + ":" + m[2] }), nil
}

// quietSurfaces need no token, and make the node assess nothing.
func (w *watched) quietSurfaces() []surface {
	return []surface{
		{name: "log", causes: w.logged},
		{name: "/readyz", causes: func() ([]string, error) {
			text, _ := w.get("/readyz?verbose")
			return idsIn(text, "]seal ", `(?m)^\[!\]([a-z-]+) [^(]*\(([a-z-]+), since .*\. See docs/`)
		}},
	}
}

func (w *watched) surfaces() []surface {
	return append(w.quietSurfaces(),
		surface{name: "dsvctl", causes: func() ([]string, error) {
			text, _ := w.Ctl(w.t.Context(), "status", "--addr", w.Endpoint(0)).CombinedOutput()
			return idsIn(string(text), " margin ", `\[([a-z-]+), ([a-z-]+), for \w+\]`)
		}},
		surface{name: "/v1/cluster", causes: w.reported},
		surface{name: "/metrics", causes: func() ([]string, error) {
			text, _ := w.metrics()
			return idsIn(text, "dsv_cluster_state", `dsv_finding\{caused_by="",id="([a-z-]+)",severity="([a-z-]+)"`)
		}},
		surface{name: "Prometheus", delay: scrapeEvery, causes: func() ([]string, error) {
			const q = `label_join(dsv_finding{caused_by="", instance=%q}, "both", ":", "id", "severity")`
			return w.query(fmt.Sprintf(q, strings.TrimPrefix(w.Endpoint(0), "https://")), "both")
		}},
	)
}

func (w *watched) reported() (ids []string, err error) {
	text, _ := w.get("/v1/cluster")
	var s dsv.Status
	if err := json.Unmarshal([]byte(text), &s); err != nil || s.State == "" {
		return nil, fmt.Errorf("the answer is %.300q", text)
	}
	for i, f := range s.Findings {
		if f.Since.IsZero() || f.Text == "" || f.Next == "" || f.Runbook == "" || i == 0 && f.CausedBy != "" {
			w.t.Errorf("finding %d is incomplete, or comes before its cause: %+v", i, f)
		}
		if f.CausedBy == "" {
			ids = append(ids, f.ID+":"+f.Severity)
		}
	}
	return ids, nil
}

// logged returns the causes that have begun and not ended. Each must begin once and end once.
func (w *watched) logged() (causes []string, err error) {
	line := regexp.MustCompile(`finding (begins|changes|ends)".*?finding\W+([a-z-]+)(?:\W+severity\W+([a-z-]+))?`)
	open := map[string]string{}
	for _, m := range line.FindAllStringSubmatch(w.Node(0).OutputSinceStart(), -1) {
		event, id, severity := m[1], m[2], m[3]
		if _, isOpen := open[id]; isOpen == (event == "begins") {
			return nil, fmt.Errorf("%s %s out of turn", id, event)
		}
		open[id] = severity
		if event == "ends" {
			delete(open, id)
		}
	}
	for id, severity := range open {
		if severity != "" { // Otherwise it has turned out to be an effect.
			causes = append(causes, id+":"+severity)
		}
	}
	return causes, nil
}

// finds fails unless each surface shows these causes in time, each once, and no other.
func (w *watched) finds(what, causes string, on []surface) {
	w.t.Helper()
	want := slices.Sorted(strings.FieldsSeq(causes))
	began, took := time.Now(), make([]string, len(on))
	lists.Parallel(on, func(i int, s surface) {
		err := cluster.Retry(w.t.Context(), showWithin+s.delay, func() error {
			got, err := s.causes()
			if slices.Sort(got); err == nil && !slices.Equal(got, want) {
				time.Sleep(200 * time.Millisecond)
				return fmt.Errorf("it shows %q, not %q", got, want)
			}
			return err
		})
		took[i] = fmt.Sprintf("%s %.1f s", s.name, time.Since(began).Seconds())
		if err != nil || time.Since(began) > showWithin+s.delay {
			w.t.Errorf("%s: %s: %v", what, took[i], err)
		}
	})
	w.t.Logf("%-26s %-30s %s", what, causes, strings.Join(took, ", "))
}
