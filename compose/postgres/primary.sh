#!/bin/bash
# Leads port 6432 to whichever database is the primary, and ends the connections to a former one.
#
# A list of hosts in the client would not do: a shared port accepts a connection before it knows that the database
# behind it is away, and libpq then tries no further host.
set -euo pipefail

{
  cat <<END
global
  maxconn 1000
  nbthread 1
listen primary
  bind 127.0.0.1:6432${ALSO_LISTEN:+,$ALSO_LISTEN:6432}
  timeout connect 5s
  timeout check 5s
  timeout client 24d
  timeout server 24d
  option httpchk OPTIONS /primary
  default-server check port 8008 inter 2s rise 1 fall 2 on-marked-down shutdown-sessions
END
  # Members come and go, in any slot. The address of an empty one refuses the check at once.
  for slot in $(seq 0 255); do echo "  server slot$slot 127.77.0.$slot:5432"; done
} >/tmp/haproxy.cfg
exec haproxy -q -W -db -f /tmp/haproxy.cfg
