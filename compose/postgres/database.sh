#!/bin/bash
# Starts Patroni, once the node has named this member and `connect` listens. That has written the passwords by then.
set -euo pipefail

echo "waiting for the node's shared ports, and for connect"
until [ -f /run/member/member.env ] && (: <>/dev/tcp/127.0.0.1/2379) 2>/dev/null; do sleep 1; done
. /run/member/member.env
: "${DATABASE_HOST:?expected the shared ports database:5432 and database:8008}"

PATRONI_SUPERUSER_PASSWORD=$(</run/secrets/postgres)
PATRONI_REPLICATION_PASSWORD=$(</run/secrets/replicator)
export PATRONI_SUPERUSER_USERNAME=postgres PATRONI_SUPERUSER_PASSWORD
export PATRONI_REPLICATION_USERNAME=replicator PATRONI_REPLICATION_PASSWORD
export PATRONI_RESTAPI_USERNAME=postgres PATRONI_RESTAPI_PASSWORD=$PATRONI_SUPERUSER_PASSWORD
export PATRONI_NAME=${PATRONI_NAME:-slot$MEMBER_SLOT}
export PATRONI_RESTAPI_CONNECT_ADDRESS=$DATABASE_HOST:8008
export PATRONI_POSTGRESQL_CONNECT_ADDRESS=$DATABASE_HOST:5432

# Patroni ends if the store is away while it starts. Docker calls a container unhealthy while it restarts it, and
# `up --wait` then fails. So Patroni is started again here.
trap 'kill $! || true; wait; exit' TERM INT
while true; do
  patroni /etc/patroni.yaml &
  wait $! || echo "Patroni ended with $?"
  sleep 1
done
