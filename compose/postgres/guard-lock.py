"""Keeps Patroni 3.0.2 from taking back a lock that it has lost. The image's build runs this once.

Patroni reads the store's local copy, which on a machine that is cut off still names it the primary. Once the machine is
back, Patroni gets a new lease and overwrites the lock without comparing. All commits of its successor are then lost.
"""

from pathlib import Path

changes = {
    "params['serializable'] = True  # For better performance. We can tolerate stale reads.": (
        "params['serializable'] = False"
    ),
    """try:
                    self._run_and_handle_exceptions(self._client.put, self.leader_path,
                                                    self._name, self._lease, retry=_retry)
                except ReturnFalseException:
                    pass
""": """lock = {'key': base64_encode(self.leader_path), 'value': base64_encode(self._name)}
                is_ours = dict(lock, target='VALUE')
                renewal = {'request_put': dict(lock, lease=self._lease)}
                return bool(self._run_and_handle_exceptions(self._client.txn, is_ours, renewal, retry=_retry))
""",
}

file = Path("/usr/lib/python3/dist-packages/patroni/dcs/etcd3.py")
text = file.read_text()
for old, new in changes.items():
    if text.count(old) != 1:
        raise SystemExit(f"{file} is not that of Patroni 3.0.2: see whether it still needs this change. Expected: {old}")
    text = text.replace(old, new)
file.write_text(text)
