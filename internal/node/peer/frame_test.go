package peer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

func TestRequestRoundTrip(t *testing.T) {
	for left, want := range map[time.Duration]time.Duration{
		0: 0, -time.Second: 0, 1: time.Millisecond, time.Second: time.Second, 1<<63 - 1: (1<<32 - 1) * time.Millisecond,
	} {
		b := appendRequest(nil, 7, 'k', left, []byte("body"))
		var scratch [lengthSize + frameOverhead]byte
		r := bytes.NewReader(b)
		h, err := readHeader(r, &scratch, 100)
		if err != nil || h != (header{frameRequest, 7, requestHeaderSize + 4}) || r.Len() != h.size {
			t.Fatalf("%+v, %v", h, err)
		}
		kind, got, body := splitRequest(b[lengthSize+frameOverhead:])
		if kind != 'k' || got != want || string(body) != "body" {
			t.Errorf("%v: %c %v %q", left, kind, got, body)
		}
	}
}

func TestHeaderRefused(t *testing.T) {
	frame := func(n uint32, typ byte, id uint64) []byte {
		b := binary.BigEndian.AppendUint32(nil, n)
		return binary.BigEndian.AppendUint64(append(b, typ), id)
	}
	for name, b := range map[string][]byte{
		"empty": nil, "cut": frame(9, 2, 0)[:12], "too short": frame(8, 2, 0), "too long": frame(101, 5, 0), "largest": frame(1<<32-1, 5, 0),
		"type 0": frame(9, 0, 0), "type 7": frame(9, 7, 0), "ping with a body": frame(10, 2, 0), "pong with a body": frame(10, 3, 0),
		"request without a head": frame(13, 4, 1), "hello with an id": frame(60, 1, 1),
	} {
		var scratch [lengthSize + frameOverhead]byte
		if h, err := readHeader(bytes.NewReader(b), &scratch, 100); err == nil {
			t.Errorf("%s: %+v", name, h)
		}
	}
}

func helloOf(node string) []byte {
	return appendHello(nil, &wire.Hello{Node: node})[lengthSize+frameOverhead:]
}

func TestHelloParsed(t *testing.T) {
	p := appendHello(nil, &wire.Hello{Process: 7, Dial: 1 << 40, Node: "node-1"})[lengthSize+frameOverhead:]
	h, err := parseHello(p)
	if err != nil || h.Process != 7 || h.Dial != 1<<40 || h.Node != "node-1" {
		t.Fatalf("%+v, %v", h, err)
	}
	for name, bad := range map[string][]byte{
		"empty": nil, "junk": []byte("GET / HTTP/1.1"), "cut": p[:len(p)-1], "magic": []byte(helloMagic),
		"no version": wire.Marshal(&wire.Hello{Node: "n1"}), "no name": helloOf(""), "long name": helloOf(strings.Repeat("a", 65)),
	} {
		if h, err := parseHello(bad); err == nil {
			t.Errorf("%s: %+v", name, h)
		}
	}
}

// A node of another version hears which two they are: also where the rest of its
// hello has another form, as in version 1.
func TestHelloOfAnotherVersion(t *testing.T) {
	c := newCluster(t, nil, pair...)
	defer c.close()
	c.start("n2")
	for _, version := range []byte{1, wireVersion + 1} {
		nc, err := c.net.DialFrom("n1")(t.Context(), "tcp", "n2:1")
		if err != nil {
			t.Fatal(err)
		}
		p := append(append([]byte(helloMagic), version), "\x00 whatever that version says n1"...)
		if _, err := nc.Write(append(appendHeader(nil, frameHello, 0, len(p)), p...)); err != nil {
			t.Fatal(err)
		}
		_, err = readHello(nc)
		if want := fmt.Sprintf("versions %d and %d of the protocol", version, wireVersion); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("version %d hears: %v", version, err)
		}
	}
}

func FuzzFrame(f *testing.F) {
	f.Add(appendRequest(nil, 1, 'k', time.Second, []byte("x")))
	f.Add(appendHello(nil, &wire.Hello{Process: 1, Dial: 3, Node: "n1"}))
	f.Add(append(appendHeader(nil, frameError, 4, 2), 8, 3))
	f.Fuzz(func(t *testing.T, b []byte) {
		var scratch [lengthSize + frameOverhead]byte
		r := bytes.NewReader(b)
		h, err := readHeader(r, &scratch, 1<<20)
		if err != nil {
			return
		}
		if h.size < 0 || h.size > 1<<20 {
			t.Fatalf("size %d", h.size)
		}
		p, err := io.ReadAll(io.LimitReader(r, int64(h.size)))
		if err != nil || len(p) != h.size {
			return
		}
		again := appendHeader(nil, h.typ, h.id, h.size)
		if !bytes.Equal(append(again, p...), b[:len(again)+h.size]) {
			t.Fatal("not written as it was read")
		}
		switch h.typ {
		case frameHello:
			if x, err := parseHello(p); err == nil && x.Node == "" {
				t.Fatal("a hello without a name")
			}
		case frameRequest:
			splitRequest(p)
		case frameError:
			if decodeError(p).Code == "" {
				t.Fatal("an error without a code")
			}
		}
	})
}

func FuzzError(f *testing.F) {
	f.Add(wire.Marshal(&wire.Error{Kind: 3, Code: "denied", Detail: "x", RetryMs: -5}))
	f.Add(wire.Marshal(&wire.Error{Kind: 999}))
	f.Fuzz(func(t *testing.T, b []byte) {
		e := decodeError(b)
		if e == nil || e.RetryAfter < 0 || e.Kind.Status() < 400 {
			t.Fatalf("%+v", e)
		}
		if again := decodeError(encodeError(e)); len(e.Code) < maxText && again.Code != e.Code {
			t.Fatalf("%+v became %+v", e, again)
		}
	})
}

func TestErrorIsBounded(t *testing.T) {
	long := strings.Repeat("ä", 1<<20)
	e := &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Op: long, Path: long, Field: "\xff", Detail: long, Silent: make([]string, 1000), Faults: make([]dsv.Fault, 1000)}
	if n := len(encodeError(e)); n > 64<<10 {
		t.Errorf("%d bytes", n)
	}
	if d := cmp.Diff(dsv.CodeInvalid, decodeError(encodeError(e)).Code); d != "" {
		t.Error(d)
	}
}

// What another node sends as an error keeps no limit of its own accord, and reaches
// headers and terminals.
func TestErrorIsBoundedOnArrival(t *testing.T) {
	long := strings.Repeat("d", 7<<20)
	e := decodeError(wire.Marshal(&wire.Error{Kind: 256 + uint32(dsv.KindUnauthenticated), Code: "x", Field: "\x1b[31ma\r\nb", Detail: long}))
	if e.Kind != dsv.KindInternal || e.Field != " [31ma  b" {
		t.Errorf("kind %d, field %q", e.Kind, e.Field)
	}
	if n := len(encodeError(e)) + len(e.Error()); n > 16<<10 {
		t.Errorf("%d bytes are kept", n)
	}
	for _, code := range []string{"", "x\r\nSet-Cookie: a=b", long, "Ü"} {
		if e := decodeError(wire.Marshal(&wire.Error{Kind: 1, Code: code})); e.Kind != dsv.KindInternal || e.Code != dsv.CodeInternal {
			t.Errorf("code %.20q is taken", code)
		}
	}
	for k := dsv.KindInternal; k <= dsv.KindDiskFull; k++ {
		if got := decodeError(encodeError(dsv.E(k, "x", ""))).Kind; got != k {
			t.Errorf("kind %d arrives as %d", k, got)
		}
	}
}

// A gateway passes some refusals of holders on to its caller, who goes by the code.
func TestHolderChoosesNoCodeForCallers(t *testing.T) {
	for kind, want := range map[dsv.Kind]dsv.Code{dsv.KindUnauthenticated: "unauthenticated", dsv.KindDenied: "denied", dsv.KindTooMany: "too_many_requests", dsv.KindDiskFull: "disk_full"} {
		lie := &dsv.Error{Kind: kind, Code: dsv.CodeExists, Faults: []dsv.Fault{{Name: "KEY", Code: dsv.CodeNotFound}}}
		if e := decodeError(encodeError(lie)); e.Kind != kind || e.Code != want || e.Faults != nil {
			t.Errorf("a %d arrives with the code %s and the faults %v", kind.Status(), e.Code, e.Faults)
		}
	}
}

// FuzzConnection feeds any bytes to a proven connection: the pool must stay
// intact, and accept the next connection.
func FuzzConnection(f *testing.F) {
	f.Add(appendRequest(nil, 1, kindEcho, 0, []byte("x")))
	f.Add(append(appendHeader(nil, frameResponse, 1, 3), "abc"...))
	f.Add(appendHeader(appendHeader(nil, framePing, 5, 0), framePong, 1, 0))
	f.Add([]byte("GET / HTTP/1.1"))
	f.Fuzz(func(t *testing.T, b []byte) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, nil, pair...)
			c.start("n2")
			s := c.rawClient(1, 1, "n1")
			s.admitted()
			_, _ = s.Write(b)
			synctest.Wait()
			_ = s.Close()
			again := c.rawClient(1, 2, "n1")
			again.admitted()
			again.send(appendRequest(nil, 1, kindFrom, 0, nil))
			if h, p, err := again.next(); err != nil || h.typ != frameResponse || string(p) != "n1" {
				t.Errorf("%v %q %v", h, p, err)
			}
			c.close()
		})
	})
}
