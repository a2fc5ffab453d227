# compose.yaml adds this file unless CLUSTER_IMAGE is set. No registry has the default images, so Compose builds them
# without first printing a failed pull.
services:
  prepare: { pull_policy: never }
  node1: { pull_policy: never }
