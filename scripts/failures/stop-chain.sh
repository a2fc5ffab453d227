#!/usr/bin/env bash
# Stops the chain, and then kills the leader, while a client increments the counter. The other members elect a new
# leader without the chain. The contract records that leader once the chain is back.
source "$(dirname "$0")/common.sh"

start_chain_and_old_leader() { start_chain && start_node "$old_leader"; }
is_leader_recorded() { find_leader "" && [[ $(request "$leader" /status) == *'"recorded":true'* ]]; }

start_client
wait_for_increments

say "Stopping the chain."
undo_message="Restarting the chain."
undo="start_chain"
stop_chain

wait_for_leader
old_leader=$leader
say "Killing the leader, $old_leader."
undo_message="Restarting the chain and $old_leader."
undo="start_chain_and_old_leader"
kill_node "$old_leader"

wait_for_leader "$old_leader"
say "$leader is the new leader, although the chain is stopped."
wait_for_increments

say "Restarting the chain."
start_chain
undo_message="Restarting $old_leader."
undo="start_node $old_leader"
wait_until "the contract to name the leader" is_leader_recorded
say "The contract now names $leader as the leader."

heal
wait_for_increments
check_counter
