package parse

import (
	"encoding/json"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

type testCase struct {
	Text, Want, Error string
	Seconds           float64
	Finds             []string // names of testCases.Labels
	Doubt             bool
	Future            bool
	Needs             string // of its reader: the zone, the clock, or both as a calendar
}

type testCases struct {
	Now                                  time.Time
	Zone                                 string
	Labels                               map[string]map[string]string
	Numbers, Durations, Times, Selectors []testCase
}

func readCases(t testing.TB) (cases testCases) {
	text, err := os.ReadFile("testdata/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	zone, err := time.LoadLocation(cases.Zone)
	if err != nil {
		t.Fatal(err)
	}
	cases.Now = cases.Now.In(zone)
	return cases
}

func (c testCase) check(t *testing.T, got any, right bool, err error) {
	t.Helper()
	if c.Error == "" && (err != nil || !right) || c.Error != "" && (err == nil || !strings.Contains(err.Error(), c.Error)) {
		t.Errorf("%+v gives %v, %v", c, got, err)
	}
}

func TestNumbers(t *testing.T) {
	for _, c := range readCases(t).Numbers {
		n, err := Uint(c.Text, 0, math.MaxUint64)
		c.check(t, n, strconv.FormatUint(n, 10) == c.Want, err)
	}
	if _, err := Int("70000", 1, 65535); err == nil || err.Error() != "must be a whole number from 1 to 65535" {
		t.Errorf("a number out of range gives %v", err)
	}
	for text, want := range map[string]float64{"0.1": 0.1, ".5": 0.5, "1e-3": 0.001, "010": 10, "0x1": 1, ".nan": 0, "Inf": 0, "1e999": 0, "0,1": 0} {
		if got, err := Float(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%s gives %v, %v", text, got, err)
		}
	}
}

func TestDurations(t *testing.T) {
	for _, c := range readCases(t).Durations {
		d, err := Duration(c.Text)
		c.check(t, d, d.Seconds() == c.Seconds, err)
	}
	for _, text := range []string{"0s", "50ms", "1.5s", "10s", "10m", "1h", "10h10m", "1h10s", "30d", "1d12h", "-1d1m"} {
		if d, _ := Duration(text); FormatDuration(d) != text {
			t.Errorf("%s is written as %s", text, FormatDuration(d))
		}
	}
	if d, err := DurationOrSeconds("90"); d != 90*time.Second {
		t.Errorf("90 gives %v, %v", d, err)
	}
}

func TestTimes(t *testing.T) {
	cases := readCases(t)
	for _, c := range cases.Times {
		direction := Past
		if c.Future {
			direction = Future
		}
		got, err := Time(c.Text, cases.Now, direction)
		c.check(t, got, got.UTC().Format(time.RFC3339Nano) == c.Want, err)
		zoned, err := ZonedTime(c.Text, cases.Now, direction)
		if taken := c.Error == "" && c.Needs != "zone"; taken != (err == nil) || taken && c.Needs != "calendar" && !zoned.Equal(got) {
			t.Errorf("%q gives a server %v, %v", c.Text, zoned, err)
		}
		kept, err := Timestamp(c.Text)
		if taken := c.Error == "" && c.Needs == ""; taken != (err == nil) || taken && !kept.Equal(got) {
			t.Errorf("%q gives a file %v, %v", c.Text, kept, err)
		}
	}
}

// What dsvctl prints in any zone is read back there, even where the abbreviation means something else elsewhere.
func TestOwnZoneGoesFirst(t *testing.T) {
	for _, name := range []string{"Asia/Shanghai", "America/Chicago", "Asia/Kolkata", "Asia/Manila", "Europe/London", "Asia/Kathmandu", "America/Sao_Paulo", "Asia/Jakarta", "Asia/Makassar"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		now := time.Date(2026, time.January, 5, 1, 2, 3, 0, zone)
		for _, at := range []time.Time{now, now.AddDate(0, 6, 0)} {
			for _, layout := range []string{time.UnixDate, "Mon 2006-01-02 15:04:05 MST"} {
				if got, err := Time(at.Format(layout), now, Past); !got.Equal(at) {
					t.Errorf("%s in %s gives %v, %v", at.Format(layout), name, got, err)
				}
			}
		}
	}
}

func TestSelectors(t *testing.T) {
	cases := readCases(t)
	for _, c := range cases.Selectors {
		s, err := ParseSelector(c.Text)
		right := (s.SyntaxError() != nil) == c.Doubt
		for name, labels := range cases.Labels {
			right = right && s.Matches(labels) == slices.Contains(c.Finds, name)
		}
		c.check(t, s.requirements, right, err)
	}
	plain, others, err := ParseSelectors([]string{"a=1", "b", "a=2", "c!=3", "d=4,e", "f = 5"})
	if !maps.Equal(plain, map[string]string{"a": "1", "b": ""}) || len(others) != 4 {
		t.Errorf("got %v, %v, %v", plain, others, err)
	}
}

func FuzzSelector(f *testing.F) {
	for _, c := range readCases(f).Selectors {
		f.Add(c.Text, "teams", "a,b")
	}
	f.Fuzz(func(t *testing.T, text, name, value string) {
		if name == "" || name[0] == '=' || name == "zz" || value == "" || len(name+value) > 640 {
			return
		}
		labels := map[string]string{name: value, "zz": "1"}
		quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
		for _, spelled := range []string{name + "=" + value, name + "=" + value + ",zz=1", `"` + quote(name) + `" in ("` + quote(value) + `")`} {
			if s, err := ParseSelector(spelled); err != nil || !s.Matches(labels) {
				t.Errorf("%q does not find its label: %v", spelled, err)
			}
		}
		s, _ := ParseSelector(text)
		if name, value, ok := s.plain(); ok && s.Matches(labels) != (labels[name] != "" && (value == "" || labels[name] == value)) {
			t.Errorf("%q is plain, and differs from its parts for %v", text, labels)
		}
	})
}

func FuzzNumber(f *testing.F) {
	for _, c := range readCases(f).Numbers {
		f.Add(c.Text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Int(text, math.MinInt64, math.MaxInt64)
		want, refused := strconv.ParseInt(text, 10, 64)
		if refused == nil && len(text) <= maxText && (err != nil || got != want) {
			t.Errorf("%q gives %d, %v", text, got, err)
		}
		if _, refused := strconv.ParseInt(text, 0, 64); refused == nil && len(text) < 19 && err != nil {
			t.Errorf("%q is refused, which Go's flags take: %v", text, err)
		}
		if f, _ := Float(text); math.IsNaN(f) || math.IsInf(f, 0) {
			t.Errorf("%q gives %v", text, f)
		}
	})
}

func FuzzDuration(f *testing.F) {
	for _, c := range readCases(f).Durations {
		f.Add(c.Text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := Duration(text)
		if want, refused := time.ParseDuration(text); refused == nil && (err != nil || d != want) {
			t.Errorf("%q gives %v, %v", text, d, err)
		}
		if back, err := Duration(FormatDuration(d)); back != d && d != math.MinInt64 {
			t.Errorf("%s is read back as %v, %v", FormatDuration(d), back, err)
		}
	})
}

func FuzzTime(f *testing.F) {
	cases := readCases(f)
	for _, c := range cases.Times {
		f.Add(c.Text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Time(text, cases.Now, Past)
		for _, layout := range []string{time.RFC3339Nano, time.DateOnly, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
			want, refused := time.ParseInLocation(layout, text, cases.Now.Location())
			inRange := want.Year() >= 1970 && want.UTC().Year() <= 9999 && len(text) <= maxText
			if refused == nil && inRange && !got.Equal(want) {
				t.Errorf("%q gives %v, %v, want %v", text, got, err, want)
			}
		}
		if kept, refused := Timestamp(text); refused == nil && !kept.Equal(got) {
			t.Errorf("%q gives %v in a file, and %v, %v in a flag", text, kept, got, err)
		}
	})
}
