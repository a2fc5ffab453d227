# `docker compose up` from here: three nodes on this machine. See docs/start/local-cluster.md.
name: dstack-cluster
include:
  - path:
      - compose/cluster${SERVICES:+-with-services}.yaml
      - compose/images${CLUSTER_IMAGE:+-named}.yaml
