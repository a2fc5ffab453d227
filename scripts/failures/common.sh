# Shared by the failure scripts: finds the cluster, breaks and heals it, runs a client, and checks the counter.
# Needs bash 3.2 and curl. A script exits with 0 if every check passed, and with 1 otherwise.
set -euo pipefail

root=$(CDPATH= cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
wait_seconds_max=120
undo=""   # The command that heals the current fault.
client="" # The client's process id.
reporter="" # That of `report_silence`.
# What to print before running `undo`.
undo_message=""

say() {
  printf '[%3d s] %s\n' "$SECONDS" "$*"
  echo "$SECONDS" >"$work/said"
  set_progress "${*%%.*}"
}
fail() { echo "FAILED: $*" >&2; exit 1; }

# Names the current step, for `report_silence`.
set_progress() { echo "$1" >"$work/progress"; }

# Runs in the background, and prints the current step whenever the script has been silent for a few seconds.
report_silence() {
  local said step reported=0
  while sleep 1 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
    read -r said <"$work/said" && read -r step <"$work/progress" || continue
    [ $((SECONDS - said)) -ge 4 ] && [ $((SECONDS - reported)) -ge 5 ] || continue
    printf '[%3d s] %s ...\n' "$SECONDS" "$step" >&2
    reported=$SECONDS
  done
}

# Runs a command, and shows its output only if it fails.
quietly() {
  local output
  output=$("$@" 2>&1) || { echo "$output" >&2; return 1; }
}

# wait_until DESCRIPTION COMMAND...
wait_until() {
  local description=$1 deadline=$((SECONDS + wait_seconds_max))
  shift
  set_progress "Waiting for $description"
  until "$@"; do
    [ ! -s "$work/refusal" ] || fail "$(cat "$work/refusal")"
    [ "$SECONDS" -lt "$deadline" ] || fail "waited $wait_seconds_max s for $description."
    sleep 0.2
  done
}

# --- The two kinds of cluster. Each sets `members` to one line "NAME URL" per member, or fails if it is not running.

use_npm_start() {
  data_dir=${DSTACK_CLUSTER_DATA_DIR:-$root/.cluster}
  cli() { DSTACK_CLUSTER_PROGRESS=off "$root/scripts/dstack-cluster.js" "$@" --data-dir "$data_dir"; }
  fault() { cli fault --no-wait "$@"; }
  # `status` exits with 1 if a member is unhealthy, and still lists all of them.
  members=$({ cli status --json 2>/dev/null || true; } |
    awk -F '[ ",]+' '/^      "number":/ { name = "node" $4 } /^      "url":/ { print name, $4 }')
  [ -n "$members" ] || return 1
  say "Using the cluster of \`npm start\`."

  kill_node() { quietly fault kill "$@"; }
  start_node() { quietly fault restart "$@"; }
  stop_chain() { quietly fault chain stop; }
  start_chain() { quietly fault chain start; }
  reconnect_node() { quietly fault heal; }
  disconnect_node() {
    local output
    output=$(fault partition "$1" 2>&1) && return
    if grep -q '"faults": *true' "$data_dir/cluster.json"; then fail "$output"; fi
    say "Freezing $1 instead, which also makes it unreachable. Its links cannot be cut: ${output#error: }"
    quietly fault pause "$1"
  }
}

use_compose() {
  compose() { (cd "$root" && docker compose "$@"); }
  container() { compose ps --all --quiet "$@"; }
  [ -n "$(compose ps --quiet 2>/dev/null)" ] || return 1
  # Each node's ENDPOINT has the port that NODE1_PORT, NODE2_PORT or NODE3_PORT gave it at its start.
  members=$(for node in node1 node2 node3; do
    docker inspect --format '{{range .Config.Env}}{{println .}}{{end}}' "$(container $node)" | sed -n "s/^ENDPOINT=/$node /p"
  done)
  project=$(docker inspect --format '{{index .Config.Labels "com.docker.compose.project"}}' "$(container chain)")
  say "Using Compose project $project."

  kill_node() { quietly compose kill "$@"; }
  # `docker compose start` would run the set-up containers again.
  start_node() { quietly docker start $(container "$@"); }
  stop_chain() { quietly compose stop chain; }
  start_chain() { start_node chain; }
  # Members talk to each other only on the network `mesh`. The chain and clients use other networks.
  disconnect_node() { quietly docker network disconnect "${project}_mesh" "$(container "$1")"; }
  reconnect_node() { quietly docker network connect --alias "$1.mesh" "${project}_mesh" "$(container "$1")"; }
}

# --- Requests

# request NODE PATH [CURL OPTION...]: prints the response; fails unless its status is 2xx.
request() {
  local node=$1 path=$2 url response status
  url=$(awk -v name="$1" '$1 == name { print $2 }' <<<"$members")$2
  shift 2
  # --insecure is for `npm start -- --tls`, whose certificates are self-signed.
  response=$(curl --silent --insecure --noproxy '*' --max-time 3 --write-out '%{http_code}' "$@" "$url") || return 1
  status=${response: -3}
  case $status in
    2??) printf '%s' "${response%???}"; return ;;
    408 | 421 | 429) ;;
    # A retry would be refused too. This may be a subshell, so `wait_until` ends the script.
    4??) [ -e "$work/refusal" ] ||
      echo "$node refuses ${path%%\?*} with status $status. $(advise "$status" "${response%???}")" >"$work/refusal" ;;
  esac
  return 1
}

# advise STATUS RESPONSE
advise() {
  case $1 in
    401 | 403)
      echo "Permissions are on, as after \`start --production\`, and this script does not sign in."
      echo "  To cause a fault in this cluster:         npx dstack-cluster fault kill leader"
      echo "  To check writes in a separate cluster:    npx dstack-cluster chaos --production"
      ;;
    404) echo "This script needs the service \`counter\`. Restart the cluster without SERVICES_ON and SERVICES_OFF." ;;
    *) echo "To find the cause, run \`npx dstack-cluster doctor\`. The response was: $2" ;;
  esac
}

is_healthy() { request "$1" /health >/dev/null; }

# read_counter NODE: sets `value`.
read_counter() { value=$(request "$1" '/counter?consistency=linearizable' | sed -n 's/.*"value":\([0-9]*\).*/\1/p'); }

wait_for_members() {
  local node
  for node in $nodes; do wait_until "$node to be healthy" is_healthy "$node"; done
}

# wait_for_leader [OLD LEADER]: sets `leader` to a healthy leader other than the old one.
wait_for_leader() { wait_until "a leader" find_leader "${1:-}"; }

find_leader() {
  for leader in $nodes; do
    if [ "$leader" != "$1" ] && [[ $(request "$leader" /status) == *'"role":"leader"'* ]] && is_healthy "$leader"; then
      return 0
    fi
  done
  return 1
}

# Prints the leader's log lines about the election that it won.
show_election() {
  wait_until "$leader to report its election" read_election
  say "The election, as $leader logged it:"
  sed 's/^/          /' <<<"$election"
}

# Sets `election` to the lines from the last `suspected` event onwards. Fails until they name the new leader.
read_election() {
  election=$(request "$leader" /ws/metrics | grep -o '"event":"[a-z-]*","message":"[^"]*' |
    awk -F '"' '$4 == "suspected" { lines = "" } { lines = lines $8 "\n" } END { printf "%s", lines }')
  [[ $election == *"$leader is the new leader"* ]]
}

# --- The client

# Sends one increment after another. After an error or a timeout the increment may or may not have happened, so the
# client repeats it at the next member with the same Idempotency-Key, until a member acknowledges it.
run_client() {
  local node run="$$-$RANDOM-$(date +%s)" number=1
  while kill -0 $$ 2>/dev/null; do
    for node in $nodes; do
      while request "$node" /increment -X POST -H "Idempotency-Key: $run-$number" >/dev/null; do
        echo "$run-$number" >>"$work/acknowledged"
        [ ! -e "$work/stop" ] || return 0
        number=$((number + 1))
        sleep 0.1
      done
      sleep 0.1
    done
  done
}

start_client() {
  wait_until "the counter's value" read_counter "${nodes%% *}"
  first_value=$value
  say "The counter is $first_value. A client now increments it in a loop."
  : >"$work/acknowledged"
  run_client &
  client=$!
}

acknowledged() { grep -c '' "$work/acknowledged" || true; }
has_acknowledged() { [ "$(acknowledged)" -ge "$1" ]; }
has_client_ended() { ! kill -0 "$client" 2>/dev/null; }

wait_for_increments() {
  wait_until "five more increments" has_acknowledged $(($(acknowledged) + 5))
  say "$(acknowledged) increments acknowledged so far."
}

# Stops the client. Then every member must have each acknowledged increment exactly once.
check_counter() {
  local node expected
  touch "$work/stop"
  wait_until "the client's last increment" has_client_ended
  client=""
  expected=$((first_value + $(acknowledged)))
  for node in $nodes; do
    wait_until "$node to serve a read" read_counter "$node"
    [ "$value" -ge "$expected" ] || fail "$node reads $value, expected $expected: an acknowledged increment was lost."
    [ "$value" -eq "$expected" ] ||
      fail "$node reads $value, expected $expected: an increment counted twice, or another client is writing."
  done
  say "PASSED: every member reads $expected = $first_value + $(acknowledged) acknowledged increments."
}

# --- Healing

heal() {
  say "$undo_message"
  $undo
  undo=""
  wait_for_members
  say "All members are healthy."
}

# Runs at every exit, also after Ctrl-C or a failed check.
clean_up() {
  local status=$?
  trap '' INT TERM HUP PIPE
  set +e
  [ -z "$client" ] || kill "$client" 2>/dev/null
  if [ -n "$undo" ]; then
    say "$undo_message"
    # In a process group of its own, where a second Ctrl-C does not reach it.
    set -m
    $undo </dev/null &
    wait $! 2>/dev/null
  fi
  [ -z "$reporter" ] || kill "$reporter" 2>/dev/null
  rm -rf "$work"
  exit $((status != 0))
}

work=$(mktemp -d)
trap clean_up EXIT
trap 'fail interrupted.' INT TERM HUP PIPE

echo 0 >"$work/said"
set_progress "Looking for the cluster"
if [ "${DSTACK_CLUSTER_PROGRESS:-}" != off ]; then
  report_silence &
  reporter=$!
  disown
fi

command -v curl >/dev/null || fail "curl is not installed."
if [ -n "${DSTACK_CLUSTER_DATA_DIR:-}" ]; then
  use_npm_start || fail "no cluster is running in $DSTACK_CLUSTER_DATA_DIR. Start one with \`npm start\`."
elif [ -n "${COMPOSE_PROJECT_NAME:-}" ]; then
  use_compose || fail "Compose project $COMPOSE_PROJECT_NAME is not running. Start it with \`docker compose up\`."
else
  use_npm_start || use_compose || fail "no cluster is running. Start one with \`docker compose up\` or \`npm ci && npm start\`."
fi
nodes=$(awk '{ print $1 }' <<<"$members" | xargs)
for node in $nodes; do
  is_healthy "$node" || say "Waiting for $node to be healthy. To undo an earlier fault: npx dstack-cluster fault heal"
done
wait_for_members
