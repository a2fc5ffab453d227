#!/usr/bin/env bash
# Stops the chain while a client increments the counter. Writes continue while the leader is up: only an election
# needs the chain.
source "$(dirname "$0")/common.sh"

start_client
wait_for_increments

say "Stopping the chain."
undo_message="Restarting the chain."
undo="start_chain"
stop_chain
wait_for_increments

heal
wait_for_increments
check_counter
