#!/usr/bin/env bash
# Kills the leader while a client increments the counter. The other members elect a new leader.
source "$(dirname "$0")/common.sh"

start_client
wait_for_increments

wait_for_leader
old_leader=$leader
say "Killing the leader, $old_leader."
undo_message="Restarting $old_leader."
undo="start_node $old_leader"
kill_node "$old_leader"

wait_for_leader "$old_leader"
say "$leader is the new leader."
wait_for_increments
show_election

heal
wait_for_increments
check_counter
