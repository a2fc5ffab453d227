# With workloads.yaml: lets deployments have ports in front (`run --front`, `--uses`). See docs/optional/ports.md.
#
#   docker compose -f compose.yaml -f compose/workloads.yaml -f compose/fronts.yaml up --build --wait
#
# One machine has each port once, so node1 serves them. They are open to your network, because replicas come by the
# engine's bridge, not by the loopback. FRONT_HOST=127.0.0.1 keeps them on this machine, but then `--uses` reaches nothing.

x-node: &node
  environment:
    FRONT_PORTS: ${FRONT_PORTS:-9000-9009}

services:
  node1:
    <<: *node
    ports: ["${FRONT_HOST:-0.0.0.0}:${FRONT_PORTS:-9000-9009}:${FRONT_PORTS:-9000-9009}"]
  node2: *node
  node3: *node
