# compose.yaml adds this file when CLUSTER_IMAGE is set, which may name an image in a registry.
services:
  prepare: { pull_policy: missing }
  node1: { pull_policy: missing }
