#!/bin/bash
# Runs psql, pgbench or another client of PostgreSQL as the superuser at the primary: `client psql -c 'select 1'`.
set -euo pipefail

PGPASSWORD=$(</run/secrets/postgres)
export PGPASSWORD PGUSER=postgres PGHOST=127.0.0.1 PGPORT=6432
exec "${@:-psql}"
