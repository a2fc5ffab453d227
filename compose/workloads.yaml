# Has the nodes run deployments as well: beside themselves, on the engine of this machine.
#
#   docker compose -f compose.yaml -f compose/workloads.yaml up --build --wait
#
# Access to an engine's socket gives root on its machine: see docs/optional/containers.md#security.

x-node: &node
  # As in compose/dstack.yaml: the socket belongs to root, the data's folder to the image's own user.
  user: "0:0"
  cap_add: [DAC_OVERRIDE]
  environment:
    DOCKER_SOCKET: /var/run/docker.sock
  volumes: ["/var/run/docker.sock:/var/run/docker.sock"]

services:
  # The nodes are root here: what they wrote stays theirs.
  disks: { command: ["true"] }
  # Only root can read their logs.
  story: { user: "0:0", cap_add: [DAC_OVERRIDE] }
  node1: *node
  node2: *node
  node3: *node
