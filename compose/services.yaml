# Runs the services of one file on all nodes. compose.yaml adds this when SERVICES is set:
#
#   SERVICES=toggles.ts docker compose up
#
# The path is relative to the project's root folder. See docs/build/first-service.md.

x-with-services: &with-services
  environment:
    SERVICES: /app/services/service.ts
  volumes:
    - type: bind
      source: ../${SERVICES:?expected the file of your service}
      target: /app/services/service.ts
      read_only: true
      # Otherwise Docker creates a folder in place of a file that does not exist.
      bind: { create_host_path: false }

services:
  node1: *with-services
  node2: *with-services
  node3: *with-services
