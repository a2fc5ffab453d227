# For tests that name the leader. Beside other projects a container can stall for over two seconds, and with the
# default timeout the members would then replace their leader.
services:
  node1: &patient
    environment:
      SUSPECT_AFTER_MS: "5000"
  node2: *patient
  node3: *patient
