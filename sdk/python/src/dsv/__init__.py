"""The client of DSV, a distributed secret vault.

import dsv

with dsv.Client() as vault:
    password = vault.get("shop/prod", "DB_PASSWORD").value.reveal()
"""

from ._async import AsyncClient
from ._errors import (
    ConflictError,
    DeniedError,
    DiskFullError,
    DSVError,
    GoneError,
    InternalError,
    InvalidError,
    NotFoundError,
    PreconditionError,
    TooLargeError,
    TooManyError,
    UnauthenticatedError,
    UnavailableError,
    UnknownOutcomeError,
    UnprocessableError,
)
from ._secret import Secret
from ._sync import Client
from ._types import Changes, Found, Name, Operation, Version, Written

__all__ = [
    "AsyncClient",
    "Changes",
    "Client",
    "ConflictError",
    "DSVError",
    "DeniedError",
    "DiskFullError",
    "Found",
    "GoneError",
    "InternalError",
    "InvalidError",
    "Name",
    "NotFoundError",
    "Operation",
    "PreconditionError",
    "Secret",
    "TooLargeError",
    "TooManyError",
    "UnauthenticatedError",
    "UnavailableError",
    "UnknownOutcomeError",
    "UnprocessableError",
    "Version",
    "Written",
]
