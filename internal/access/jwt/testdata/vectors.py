"""Writes vectors.json: JWTs and proofs by the equations of docs/design/logins.md, in plain integers.

It shares no code with the Go package. Run: python3 vectors.py > vectors.json
"""

import base64
import hashlib
import io
import json
import random

CLUSTER = b"cluster"
PASS = b"the public part of a pass"
E = 65537
Point = tuple[int, int] | None
keys = random.Random(1)

# For each curve: the prime, the order, the generator, and the content of its object identifier.
CURVES = {
    256: (
        2**256 - 2**224 + 2**192 + 2**96 - 1,
        0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551,
        (
            0x6B17D1F2E12C4247F8BCE6E563A440F277037D812DEB33A0F4A13945D898C296,
            0x4FE342E2FE1A7F9B8EE7EB4A7C0F9E162BCE33576B315ECECBB6406837BF51F5,
        ),
        "2a8648ce3d030107",
    ),
    384: (
        2**384 - 2**128 - 2**96 + 2**32 - 1,
        0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFC7634D81F4372DDF581A0DB248B0A77AECEC196ACCC52973,
        (
            0xAA87CA22BE8B05378EB1C71EF320AD746E1D3B628BA79B9859F741E082542A385502F25DBF55296C3A545E3872760AB7,
            0x3617DE4A96262C6F5D9E98BF9292DC29F8F41DBD289A147CE9DA3113B5F0B8C00A60B1CE1D7E819D7A431D7C90EA0E5F,
        ),
        "2b81040022",
    ),
}


def b64(raw: bytes) -> str:
    return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()


def octets(x: int, modulus: int) -> bytes:
    return x.to_bytes((modulus.bit_length() + 7) // 8, "big")


def number(raw: bytes) -> int:
    return int.from_bytes(raw, "big")


def der(tag: int, *parts: bytes) -> bytes:
    body = b"".join(parts)
    length = octets(len(body), len(body) | 1)
    if len(body) > 127:
        length = bytes([0x80 + len(length)]) + length
    return bytes([tag]) + length + body


def oid(content: str) -> bytes:
    return der(6, bytes.fromhex(content))


def challenge(spki: bytes, unsigned: bytes, commitments: list[bytes]) -> bytes:
    fields = [CLUSTER, PASS, hashlib.sha256(spki).digest(), unsigned, *commitments]
    return hashlib.sha256(b"dsv/challenge/1\0" + b"".join(len(f).to_bytes(4, "big") + f for f in fields)).digest()


def draw(stream: io.BytesIO, modulus: int) -> int:
    while True:
        raw = bytearray(stream.read(len(octets(0, modulus))))
        raw[0] >>= 8 * len(raw) - modulus.bit_length()
        if 0 < number(raw) < modulus:
            return number(raw)


def prime(bits: int) -> int:
    while True:
        p = keys.getrandbits(bits) | 3 << (bits - 2) | 1
        if all(p % d for d in range(3, 2000, 2)) and p % E != 1 and pow(2, p - 1, p) == 1:
            return p


def rsa(bits: int, unsigned: bytes, digest: bytes, stream: io.BytesIO) -> tuple[dict[str, str], bytes, bytes]:
    half = {256: 1024, 384: 1026, 512: 2048}[bits]  # The second modulus does not fill its first byte.
    p, q = prime(half), prime(half)
    n = p * q
    info = der(0x30, der(0x30, oid(f"6086480165030402{bits // 128 - 1:02x}"), der(5)), der(4, digest))
    message = b"\0\1" + (b"\0" + info).rjust(len(octets(n, n)) - 2, b"\xff")
    s = pow(number(message), pow(E, -1, (p - 1) * (q - 1)), n)
    public = der(0x30, der(2, octets(n, 2 * n)), der(2, octets(E, E)))
    spki = der(0x30, der(0x30, oid("2a864886f70d010101"), der(5)), der(3, b"\0", public))
    masks = [draw(stream, n) for _ in range(16)]
    c = challenge(spki, unsigned, [octets(pow(r, E, n), n) for r in masks])
    responses = [r * pow(s, number(c[2 * i : 2 * i + 2]), n) % n for i, r in enumerate(masks)]
    jwk = {"kty": "RSA", "n": b64(octets(n, n)), "e": "AQAB"}
    return jwk, octets(s, n), c + b"".join(octets(z, n) for z in responses)


def ecdsa(bits: int, unsigned: bytes, digest: bytes, stream: io.BytesIO) -> tuple[dict[str, str], bytes, bytes]:
    p, n, generator, curve = CURVES[bits]

    def add(a: Point, b: Point) -> Point:
        if a is None or b is None:
            return a or b
        rise, run = (3 * a[0] ** 2 - 3, 2 * a[1]) if a == b else (b[1] - a[1], b[0] - a[0])
        slope = rise * pow(run, -1, p)
        x = (slope**2 - a[0] - b[0]) % p
        return x, (slope * (a[0] - x) - a[1]) % p

    def times(k: int, a: Point) -> Point:
        return add(times(k // 2, add(a, a)), a if k % 2 else None) if k else None

    def encode(a: Point) -> bytes:
        return b"\4" + octets(a[0], p) + octets(a[1], p)

    private, nonce = keys.randrange(1, n), keys.randrange(1, n)
    public, base = times(private, generator), times(nonce, generator)
    r = base[0] % n
    s = (number(digest) + r * private) * pow(nonce, -1, n) % n
    spki = der(0x30, der(0x30, oid("2a8648ce3d0201"), oid(curve)), der(3, b"\0", encode(public)))
    u = draw(stream, n)
    points = [encode(base), encode(times(u, base))]
    z = (u + number(challenge(spki, unsigned, points)) * s) % n
    jwk = {"kty": "EC", "crv": f"P-{bits}", "x": b64(octets(public[0], p)), "y": b64(octets(public[1], p))}
    return jwk, octets(r, n) + octets(s, n), b"".join(points) + octets(z, n)


def vector(algorithm: str) -> dict[str, object]:
    bits = int(algorithm[2:])
    unsigned = ".".join(b64(json.dumps(part).encode()) for part in ({"alg": algorithm}, {"sub": "vector"})).encode()
    digest = hashlib.new(f"sha{bits}", unsigned).digest()
    stream = io.BytesIO(hashlib.shake_256(algorithm.encode()).digest(1 << 16))
    jwk, signature, proof = (rsa if algorithm[0] == "R" else ecdsa)(bits, unsigned, digest, stream)
    return {
        "jwks": {"keys": [jwk]},
        "jwt": f"{unsigned.decode()}.{b64(signature)}",
        "proof": base64.b64encode(proof).decode(),
    }


print(json.dumps({a: vector(a) for a in ("RS256", "RS384", "RS512", "ES256", "ES384")}, indent=1))
