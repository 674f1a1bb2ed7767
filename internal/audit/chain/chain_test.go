package chain

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func configFor(v Volume) Config {
	return Config{
		Volume:   v,
		Keys:     [][]byte{bytes.Repeat([]byte{1}, 32)},
		Describe: func([]byte) (int64, Tags) { return time.Now().UnixMicro(), Tags{} },
		Keep:     time.Hour,
		MaxBytes: 6 * SegmentSize,
		HasRoom:  func() bool { return true },
	}
}

func open(t testing.TB, cfg Config) *Chain {
	t.Helper()
	c, err := Open(cfg)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// perSegment records of fill are a little more than a segment takes.
const perSegment = 260

func content(sequence uint64) []byte { return fmt.Appendf(nil, "%4000d", sequence) }

func fill(t testing.TB, c *Chain, n int) {
	t.Helper()
	for range n {
		_, err := c.Append(Record{Bytes: content(c.active().Next()), Time: time.Now().UnixMicro()})
		must(t, err)
	}
}

// readAll returns the numbers of the records that can be read, and all that Check finds.
func readAll(t testing.TB, c *Chain) (found []uint64, damage error) {
	t.Helper()
	segments := c.Segments()
	for i, s := range segments {
		_ = c.Read(s, func(uint64, Tags) bool { return true }, func(sequence uint64, record []byte) bool {
			if !bytes.Equal(record, content(sequence)) {
				t.Fatalf("record %d is %q", sequence, bytes.TrimSpace(record))
			}
			found = append(found, sequence)
			return true
		})
		damage = errors.Join(damage, c.Check(s, func(uint64, Hash) {}))
		if i > 0 && !s.Follows(&segments[i-1]) {
			damage = errors.Join(damage, errors.New("a gap"))
		}
	}
	return found, damage
}

func mustHave(t *testing.T, c *Chain, n int) {
	t.Helper()
	if found, damage := readAll(t, c); len(found) != n || damage != nil {
		t.Fatalf("%d records, want %d; damage: %v", len(found), n, damage)
	}
}

func TestAChainGoesOnAfterAKill(t *testing.T) {
	cfg := configFor(Dir(t.TempDir()))
	c := open(t, cfg)
	fill(t, c, perSegment)
	must(t, c.Sync())
	fill(t, c, perSegment)
	_, before := c.unfinished()

	c = open(t, cfg)
	must(t, c.Sync())
	if after := c.Durable(); after.Chain != before.Chain || after.Hash != before.Hash || after.Run == before.Run {
		t.Errorf("head %+v, and before %+v", after, before)
	}
	fill(t, c, 1)
	mustHave(t, c, 2*perSegment+1)
}

func TestOneAppendSpansSegments(t *testing.T) {
	cfg := configFor(NewMemory())
	c := open(t, cfg)
	fill(t, c, 3)
	var records []Record
	for i := range uint64(2 * perSegment) {
		records = append(records, Record{Bytes: content(4 + i), Time: time.Now().UnixMicro()})
	}
	if first, err := c.Append(records...); first != 4 || err != nil {
		t.Fatalf("the first record has number %d: %v", first, err)
	}
	must(t, c.Sync())
	mustHave(t, c, 3+len(records))
	mustHave(t, open(t, cfg), 3+len(records))
}

func TestAPowerCutLeavesNoGap(t *testing.T) {
	v := NewMemory()
	c := open(t, configFor(v))
	fill(t, c, 100)
	must(t, c.Sync())
	first := *c.active()
	fill(t, c, perSegment)
	clear(v.files[first.name][first.End+100:]) // The next file has reached the disk, and the end of this one has not.

	c = open(t, configFor(v))
	mustHave(t, c, 100)
	fill(t, c, perSegment)
	mustHave(t, open(t, configFor(v)), 100+perSegment)
}

func TestTheRingReusesItsFiles(t *testing.T) {
	for room, files := range map[bool]int{true: 6, false: minFiles} {
		v := NewMemory()
		cfg := configFor(v)
		cfg.HasRoom = func() bool { return room }
		c := open(t, cfg)
		for range 10 {
			fill(t, c, perSegment)
			must(t, errors.Join(c.Sync(), c.Reserve(0)))
		}
		found, damage := readAll(t, open(t, cfg))
		if len(v.files) != files || damage != nil || slices.Max(found) != 10*perSegment || len(found) < (files-2)*250 {
			t.Errorf("room %v: %d files, %d records, damage %v", room, len(v.files), len(found), damage)
		}
		cfg.MaxBytes = minFiles * SegmentSize
		must(t, open(t, cfg).Expire())
		if len(v.files) != minFiles {
			t.Errorf("%d files after the limit was lowered", len(v.files))
		}
	}
}

func TestOnlyOldRecordsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := configFor(NewMemory())
		c := open(t, cfg)
		for range 2 {
			fill(t, c, 5)
			must(t, errors.Join(c.Rotate(), c.Sync()))
			time.Sleep(40 * time.Minute)
		}
		must(t, errors.Join(c.Expire(), c.Expire()))
		mustHave(t, open(t, cfg), 5)
	})
}

func TestEveryChangedPartIsFound(t *testing.T) {
	v := NewMemory()
	c := open(t, configFor(v))
	fill(t, c, 3)
	must(t, errors.Join(c.Rotate(), c.Sync()))
	s := c.Segments()[0]
	for part, offset := range map[string]int{
		"magic": 0, "salt": len(magic), "header": headerAt + 20, "summary": summaryAt + 20,
		"length": framesAt + 1, "record": framesAt + 5000, "index": int(s.End) + 15,
	} {
		v.files[s.name][offset] ^= 1
		if found, damage := readAll(t, c); !errors.Is(damage, ErrChanged) || len(found) < 2 {
			t.Errorf("%s: records %v, damage %v", part, found, damage)
		}
		v.files[s.name][offset] ^= 1
	}
	mustHave(t, c, 3)
}

func TestADamagedRecordCostsNoLaterOnes(t *testing.T) {
	v := NewMemory()
	c := open(t, configFor(v))
	fill(t, c, 3)
	v.files[c.active().name][framesAt+5000] ^= 1
	if found, damage := readAll(t, open(t, configFor(v))); !slices.Equal(found, []uint64{1, 3}) || damage == nil {
		t.Errorf("records %v, damage %v", found, damage)
	}
}

func TestAnotherKeyLeavesTheFilesAlone(t *testing.T) {
	cfg := configFor(NewMemory())
	fill(t, open(t, cfg), 3)
	other := cfg
	other.Keys = [][]byte{make([]byte, 32)}
	mustHave(t, open(t, other), 0)
	mustHave(t, open(t, cfg), 3)
}

func TestSyncNoticesADeletedFile(t *testing.T) {
	dir := t.TempDir()
	c := open(t, configFor(Dir(dir)))
	must(t, errors.Join(c.Sync(), os.RemoveAll(dir)))
	if err := c.Sync(); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

// Whatever happens to a file, the chain opens, takes records, and returns no false one.
func FuzzDamage(f *testing.F) {
	f.Add(uint16(framesAt), []byte{0xff, 0xff}, false)
	f.Add(uint16(summaryAt), []byte("x"), true)
	f.Add(uint16(3), []byte{}, true)
	f.Fuzz(func(t *testing.T, offset uint16, junk []byte, truncate bool) {
		v := NewMemory()
		c := open(t, configFor(v))
		fill(t, c, 2)
		must(t, errors.Join(c.Rotate(), c.Sync()))
		fill(t, c, 2)
		for _, s := range c.Segments() {
			at := int(offset) % len(v.files[s.name])
			at += copy(v.files[s.name][at:], junk)
			if truncate {
				v.files[s.name] = v.files[s.name][:at]
			}
		}
		c = open(t, configFor(v))
		fill(t, c, 1)
		if found, _ := readAll(t, c); !slices.Contains(found, c.active().Next()-1) {
			t.Errorf("the new record is not among %v", found)
		}
	})
}
