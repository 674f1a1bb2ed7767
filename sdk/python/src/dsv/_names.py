"""Names as the API spells them. Callers pass and get plain text."""

from urllib.parse import quote, unquote

from ._errors import InvalidError


def spell(text: str) -> str:
    """Return the stored spelling of a namespace, which has %XX for each unusual byte."""
    try:
        return quote(text, errors="surrogateescape").replace("~", "%7E")
    except UnicodeError:
        raise InvalidError("a name has a lone surrogate") from None


def spell_key(text: str) -> str:
    """Return the stored spelling of a key, or of the beginning of one."""
    if text.startswith("."):
        return "%2E" + spell(text[1:])
    return spell(text)


def plain(spelling: str) -> str:
    return unquote(spelling, errors="surrogateescape")


def namespace_path(namespace: str) -> str:
    if namespace in ("", ".", ".."):  # The URL would name another route.
        raise InvalidError(f"{namespace!r} is not a namespace")
    return "/v1/ns/" + quote(spell(namespace), safe="")


def key_path(key: str) -> str:
    """Return the part of a secret's path that follows its namespace."""
    if key == "" or "/" in key:  # A proxy may decode the slash, which leads to another route.
        raise InvalidError('a key must not be empty, and "/" is allowed only in the namespace')
    return "/secrets/" + quote(spell_key(key), safe="")
