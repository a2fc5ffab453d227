#!/usr/bin/env bash
# Cuts the leader off from the other members while a client increments the counter. They elect a new leader.
source "$(dirname "$0")/common.sh"

start_client
wait_for_increments

wait_for_leader
old_leader=$leader
say "Cutting the leader, $old_leader, off from the other members."
undo_message="Reconnecting $old_leader."
undo="reconnect_node $old_leader"
disconnect_node "$old_leader"

wait_for_leader "$old_leader"
say "$leader is the new leader."
wait_for_increments
show_election

# The old leader has missed these increments, so any value from it would be stale.
if read_counter "$old_leader"; then fail "$old_leader served a linearizable read while it was cut off."; fi
say "$old_leader serves no linearizable read."

heal
wait_for_increments
check_counter
