#!/usr/bin/env bash
# Kills all members while a client increments the counter, and starts them again from their disks.
source "$(dirname "$0")/common.sh"

start_client
wait_for_increments

say "Killing all members. The client keeps repeating its unanswered increment."
undo_message="Restarting all members."
undo="start_node $nodes"
kill_node $nodes

heal
wait_for_increments
check_counter
