"""Stand-ins for nodes and the clock. The scenarios of tests/interop/sdk use real nodes."""

import base64
import os
import time

import httpx2
import pytest

import dsv
from dsv import _cache, _calls, _failover, _login, _tls, _tokens

TOKEN = "dsv." + "a" * 60


def answer(status=200, code="ok", headers=(), **body):
    return httpx2.Response(status, headers={"DSV-Code": code, **dict(headers)}, json=body)


def secret(value=b"hunter2", key="K", **more):
    encoded = base64.b64encode(value).decode()
    return {"namespace": "shop", "key": key, "version": 1, "value": encoded, **more}


class Nodes:
    """Gives the answers in order, and then repeats the last. A timeout takes its time."""

    def __init__(self):
        self.now = 1000.0
        self.answers = []
        self.requests = []

    def sleep(self, seconds):
        self.now += seconds

    def handle(self, request):
        self.requests.append(request)
        result = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        if callable(result):
            result = result(request)
        if isinstance(result, httpx2.TimeoutException):
            self.sleep(request.extensions["timeout"]["read"])
        if isinstance(result, Exception):
            raise result
        return httpx2.Response(result.status_code, headers=result.headers, content=result.content)

    def client(self, *answers, **options):
        self.answers = list(answers)
        return dsv.Client(**options)

    def sent(self, header):
        return [request.headers.get(header) for request in self.requests]

    @property
    def hosts(self):
        return [request.url.host for request in self.requests]


@pytest.fixture
def variables(monkeypatch):
    monkeypatch.setattr(os, "environ", {"DSV_ADDR": "n1,n2,n3", "DSV_TOKEN": TOKEN})
    return os.environ


@pytest.fixture
def nodes(monkeypatch, variables):
    nodes = Nodes()
    real = httpx2.Client
    transport = httpx2.MockTransport(nodes.handle)
    monkeypatch.setattr(httpx2, "Client", lambda **_: real(transport=transport))
    monkeypatch.setattr(httpx2, "get", real(transport=transport).get)
    monkeypatch.setattr(_tls, "_context", lambda authorities: None)
    monkeypatch.setattr(time, "sleep", nodes.sleep)
    for module in (_cache, _calls, _failover, _login, _tls, _tokens):
        monkeypatch.setattr(module, "monotonic", lambda: nodes.now)
    return nodes
