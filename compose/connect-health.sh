#!/bin/bash
# The health check of the `connect` image: succeeds if the port of `connect` leads to a member that serves.
# It starts no further program and writes no file, so it is cheap, and works in a read-only container.
set -e

# Process 1 is `connect`, or the init process that has its arguments.
mapfile -d '' arguments </proc/1/cmdline
port=2379
previous=
for argument in "${arguments[@]}"; do
  [[ $previous == --port ]] && port=$argument
  [[ $argument == --port=* ]] && port=${argument#--port=}
  previous=$argument
done

exec 3<>"/dev/tcp/127.0.0.1/$port"
printf 'GET /readyz?reported HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' >&3
read -r _ status _ <&3
[[ $status == 200 ]]
