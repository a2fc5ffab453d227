#!/usr/bin/env bash
# Stops the chain while a client increments the counter. Writes go on as long as the leader lives: only an election
# needs the chain.
source "$(dirname "$0")/common.sh"

start_client
wait_for_increments

say "Stopping the chain."
undo="start_chain"
stop_chain
wait_for_increments

heal
wait_for_increments
check_counter
