# The same at every member. database.sh adds the member's name and addresses, and the passwords.
scope: postgres
# `connect --own` may write here, with permissions on.
namespace: /members/app/
etcd3:
  hosts: ["127.0.0.1:2379"]
  # Otherwise Patroni leaves `connect`, and asks the members directly.
  use_proxies: true
restapi:
  listen: 127.0.0.1:8008
# Used once. Later, `patronictl edit-config` changes `dcs`.
bootstrap:
  dcs:
    # Seconds until a lost primary's lock ends. Patroni allows no less.
    ttl: 20
    loop_wait: 2
    retry_timeout: 8
    # A commit is acknowledged only once a second machine has it, and only that one may take over.
    synchronous_mode: true
    synchronous_mode_strict: true
    # While the store is slow or away, a primary that reaches all other databases stays one.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        # The slot of a machine that stays away must not fill the others' disks.
        max_slot_wal_keep_size: 4GB
  initdb: [data-checksums, { encoding: UTF8 }]
postgresql:
  # Never all addresses: the node listens at this port too, on an address for each member.
  listen: 127.0.0.1:5432
  data_dir: /var/lib/postgresql/data
  pgpass: /tmp/pgpass
  parameters: { unix_socket_directories: /tmp }
  # Other members' connections come from the loopback too, so nobody is trusted by address.
  pg_hba:
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
