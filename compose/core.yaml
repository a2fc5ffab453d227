# Runs the nodes on the core image, which has the counter and the store, and none of the optional services.
#
#   docker compose -f compose.yaml -f compose/core.yaml up --build
#
# The volumes are the same with and without this file. What the optional services have stored is kept.

x-node: &node
  image: ${CLUSTER_IMAGE:-dstack-cluster:local}-core

services:
  node1:
    <<: *node
    build:
      target: core
  node2: *node
  node3: *node
