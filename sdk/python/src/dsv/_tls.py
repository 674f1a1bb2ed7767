"""Connections that reach only the nodes of the cluster."""

import contextlib
import os
import re
import ssl
from collections.abc import Callable
from time import monotonic
from typing import Any

import httpx2

from ._errors import InvalidError
from ._files import File, TextFile

# A call never waits for another's connection, since a watch holds one for seconds.
LIMITS = httpx2.Limits(max_connections=None, max_keepalive_connections=64, keepalive_expiry=60)

_CA_MAX_AGE = 1.0
_SPIFFE_ID = re.compile(r"spiffe://[^/]*/dsv/[^/]*/(?P<role>[^/]*)/[^/]*")
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)


def _require_node(certificate: dict[str, Any] | None) -> None:
    """Refuse a broker or a keeper, whose certificate has the same CA and may name the same host."""
    for kind, name in (certificate or {}).get("subjectAltName", ()):
        if kind == "URI" and (found := _SPIFFE_ID.fullmatch(name)) and found["role"] != "node":
            reason = f"the certificate is that of a {found['role']}, not of a node"
            raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, reason)


class _NodeSocket(ssl.SSLSocket):
    def do_handshake(self, block: bool = False) -> None:
        super().do_handshake(block)
        _require_node(self.getpeercert())


class _NodeObject(ssl.SSLObject):
    def do_handshake(self) -> None:
        super().do_handshake()
        _require_node(self.getpeercert())


def _context(authorities: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    context.sslsocket_class = _NodeSocket
    context.sslobject_class = _NodeObject
    if not authorities:
        context.load_default_certs()
        return context
    try:
        context.load_verify_locations(cadata="\n".join(_CERTIFICATE.findall(authorities)))
    except ssl.SSLError, ValueError, TypeError:
        raise InvalidError("the CA has no valid certificate in PEM form") from None
    return context


class Pools[Pool]:
    """Provides a pool of connections, and replaces it after a fork or a change of the CA's file."""

    def __init__(self, ca_file: File | None, make: Callable[[ssl.SSLContext], Pool]) -> None:
        self._make = make
        pem = "" if ca_file else os.environ.get("DSV_CA_PEM", "")
        path = None if pem else ca_file or os.environ.get("DSV_CA")
        self._file = TextFile(path) if path else None
        self._authorities = self._file.read() if self._file else pem
        self._read_at = monotonic()
        self._process = os.getpid()
        self.all = [make(_context(self._authorities))]
        """The last pool is the current one. Calls may still run on the others."""

    def current(self) -> Pool:
        if self._process != os.getpid():  # The parent goes on using its connections.
            self.all = [self._make(_context(self._authorities))]
            self._process = os.getpid()
        if self._file and monotonic() - self._read_at >= _CA_MAX_AGE:
            self._read_at = monotonic()
            with contextlib.suppress(InvalidError):  # The file may be half written.
                self._trust(self._file.read())
        return self.all[-1]

    def _trust(self, authorities: str) -> None:
        if authorities != self._authorities:
            self.all.append(self._make(_context(authorities)))
            self._authorities = authorities
