"""One replica of a bot. All replicas share a secret, and their leader signs numbered reports with it.

Run it with `dstack-cluster app bot --role private -- python3 bot.py`, or in a CVM beside the sidecar. It uses
python-etcd3 as it is, without TLS or a login. Only this app can read or write its keys, or revoke its leases.
"""

import hashlib
import hmac
import http.client
import json
import os
import secrets
import signal
import sys
import time
from contextlib import closing, suppress
from typing import NamedTuple, Optional
from urllib.parse import urlsplit

import etcd3
import grpc

SIDECAR = urlsplit(os.environ.get("ETCD_ENDPOINT", "http://127.0.0.1:2379"))
LEASE_SECONDS = 10
# A leader stops this long before its lease can expire, because clocks differ.
MARGIN_SECONDS = 2
CALL_SECONDS = 3
PAUSE_SECONDS = 1
# If the sidecar's container is restarted, the app's container must be restarted too.
OUTAGE_SECONDS_MAX = 60
STORE_ERRORS = (etcd3.Etcd3Exception, grpc.RpcError, OSError, http.client.HTTPException)


class Term(NamedTuple):
    """This replica's time as the leader."""

    # The revision that created the leader's key. Each new leader has a higher one.
    fencing_token: int
    # By time.monotonic(). From then on, another replica may be the leader.
    ends: float


class Bot:
    def __init__(self, store: etcd3.Etcd3Client) -> None:
        self.store = store
        self.prefix = ""
        self.secret: Optional[bytes] = None
        self.lease: Optional[etcd3.Lease] = None
        self.term: Optional[Term] = None
        self.logged_role = ""
        self.is_stopping = False

    def stop(self, *_: object) -> None:
        """Handles a signal. A sys.exit() here could abandon a gRPC call, for which the exit would then wait for ever."""
        self.is_stopping = True

    def is_leader(self) -> bool:
        return self.term is not None and time.monotonic() < self.term.ends

    def log_role(self) -> None:
        role = "the leader" if self.is_leader() else "on standby"
        if role != self.logged_role:
            log(f"this replica is {role}")
        self.logged_role = role

    def load_secret(self) -> None:
        """The first replica creates the secret, so no person has ever seen it."""
        self.prefix = fetch_prefix()
        self.store.put_if_not_exists(self.prefix + "secret", secrets.token_bytes(32))
        self.secret, _ = self.store.get(self.prefix + "secret")
        log(f"the secret's SHA-256 is {hashlib.sha256(self.secret).hexdigest()}")

    def campaign(self) -> None:
        """Renews the lease, and takes the leader's key if it is free."""
        # The store counts the lease from some moment after this one, however late its response arrives.
        started = time.monotonic()
        if self.lease is None or not any(renewal.TTL > 0 for renewal in self.lease.refresh()):
            self.term = None
            self.lease = self.store.lease(LEASE_SECONDS)
        self.store.put_if_not_exists(self.prefix + "leader", "", self.lease)
        _, holder = self.store.get(self.prefix + "leader")
        if holder is not None and holder.lease_id == self.lease.id:
            self.term = Term(holder.create_revision, started + LEASE_SECONDS - MARGIN_SECONDS)
        else:
            self.term = None

    def sign_report(self) -> None:
        """The leader's work. No two reports get the same number."""
        key, txn = self.prefix + "reports", self.store.transactions
        count, stored = self.store.get(key)
        number = int(count or 0) + 1
        # A host can pause this process after is_leader(), or slow its clock. So the store checks the fencing token too.
        is_accepted, _ = self.store.transaction(
            compare=[
                txn.create(self.prefix + "leader") == self.term.fencing_token,
                txn.mod(key) == (stored.mod_revision if stored else 0),
            ],
            success=[txn.put(key, str(number))],
            failure=[],
        )
        if is_accepted:
            signature = hmac.new(self.secret, f"report {number}".encode(), "sha256").hexdigest()
            log(f"signed report {number}: {signature[:16]}")

    def resign(self) -> None:
        """Lets another replica take over at once. If this fails, the lease expires."""
        if self.lease is not None:
            with suppress(*STORE_ERRORS):
                self.lease.revoke()


def run(bot: Bot) -> None:
    last_success = time.monotonic()
    while not bot.is_stopping:
        try:
            if bot.secret is None:
                bot.load_secret()
            bot.campaign()
            bot.log_role()
            if bot.is_leader():
                bot.sign_report()
            last_success = time.monotonic()
        except STORE_ERRORS as error:
            # The sidecar closes connections when a member fails or a certificate ends. gRPC reconnects by itself.
            log(f"will try again: {error.details() if isinstance(error, grpc.Call) else repr(error)}")
            if time.monotonic() - last_success > OUTAGE_SECONDS_MAX:
                sys.exit(f"error: the store at {SIDECAR.netloc} has failed for {OUTAGE_SECONDS_MAX} seconds")
            bot.log_role()
        time.sleep(PAUSE_SECONDS)


def fetch_prefix() -> str:
    """Asks the sidecar where this app's private keys are."""
    with closing(http.client.HTTPConnection(SIDECAR.netloc, timeout=CALL_SECONDS)) as connection:
        connection.request("GET", "/@cluster/private")
        response = connection.getresponse()
        body = response.read().decode()
    if response.status != 200:
        raise ConnectionError(f"expected an app with the role private, but got {body}")
    return json.loads(body)["prefix"]


def log(message: str) -> None:
    print(time.strftime("%H:%M:%S"), message, flush=True)


def main() -> None:
    # By default gRPC waits up to two minutes before it reconnects, and would send the secret through $http_proxy.
    options = [("grpc.max_reconnect_backoff_ms", 1000), ("grpc.enable_http_proxy", 0)]
    bot = Bot(etcd3.client(SIDECAR.hostname, SIDECAR.port, timeout=CALL_SECONDS, grpc_options=options))
    for stop_signal in (signal.SIGINT, signal.SIGTERM):
        signal.signal(stop_signal, bot.stop)
    try:
        run(bot)
    finally:
        bot.resign()
        bot.store.close()


if __name__ == "__main__":
    main()
