"""A client's connection settings, from its arguments and the environment."""

import os
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ._http import Address
from ._options import Duration, to_seconds

_DEFAULT_URL = "http://127.0.0.1:8080"


@dataclass(frozen=True)
class Settings:
    addresses: Sequence[Address]
    headers: Mapping[str, str]
    tls: ssl.SSLContext | None
    retry_seconds: float


def read_settings(
    url: str | Sequence[str] | None,
    token: str | None,
    ca_file: str | os.PathLike[str] | None,
    ssl_context: ssl.SSLContext | None,
    retry_for: Duration,
) -> Settings:
    if url is None:
        url = os.environ.get("CARILLON_URL") or _DEFAULT_URL
    urls = [part.strip() for part in (url.split(",") if isinstance(url, str) else url)]
    addresses = [Address.parse(part) for part in dict.fromkeys(urls) if part]
    if not addresses:
        raise ValueError("at least one server address is required")
    headers = {"User-Agent": "carillon-python"}
    # A token that was read from a file usually ends with a newline.
    token = (os.environ.get("CARILLON_TOKEN", "") if token is None else token).strip()
    if not token.isprintable():
        raise ValueError("the token contains control characters")
    if token:
        headers["Authorization"] = f"Bearer {token}"
    if ca_file is not None and ssl_context is not None:
        raise ValueError("ca_file and ssl_context cannot be used together")
    if ssl_context is None and any(address.is_tls for address in addresses):
        ssl_context = ssl.create_default_context(cafile=None if ca_file is None else os.fspath(ca_file))
    return Settings(addresses, headers, ssl_context, to_seconds(retry_for))
