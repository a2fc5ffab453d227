# compose.yaml includes this file when SERVICES is set. Otherwise it includes cluster.yaml, which keeps an image's own SERVICES.
include:
  - path: [cluster.yaml, services.yaml]
