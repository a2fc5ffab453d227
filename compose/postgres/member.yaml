# What runs beside the node on each machine: `deploy --with` takes this file for CVMs, and ../postgres.yaml has it three
# times on one engine. All services of a machine share its network, and so 127.0.0.1. See docs/optional/postgres-and-kubernetes.md#postgresql-on-the-members.

x-postgres: &postgres
  # For CVMs: push the image of this folder, and write its name@sha256:… here.
  image: dstack-cluster:local-postgres
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: ["/tmp:size=64m"]
  restart: always

services:
  # The store at 127.0.0.1:2379, and the passwords. Beside the node, only this service has the guest agent.
  connect:
    # `deploy` writes the release's own image here, by digest.
    image: ${CONNECT_IMAGE:-dstack-cluster:local-connect}
    command: [--own, "8080", --secret, postgres, --secret, replicator]
    init: true
    read_only: true
    user: "0:0"
    cap_drop: [ALL]
    cap_add: [DAC_OVERRIDE]
    security_opt: ["no-new-privileges:true"]
    ulimits: { core: 0 }
    volumes:
      - /var/run/dstack.sock:/var/run/dstack.sock
      - secrets:/run/secrets
    restart: always

  database:
    <<: *postgres
    # Every member reaches these at databaseSLOT.cluster: PostgreSQL, and Patroni.
    x-shared-ports: [5432, 8008]
    shm_size: 256m
    volumes:
      - database:/var/lib/postgresql
      - secrets:/run/secrets:ro
      - member:/run/member:ro
    healthcheck:
      # Ready: the primary, or a standby that follows it.
      test:
        - CMD
        - bash
        - -c
        - >-
          exec 3<>/dev/tcp/127.0.0.1/8008 && printf 'GET /readiness HTTP/1.0\r\n\r\n' >&3 &&
          grep ' 200 ' <&3
      interval: 10s
      timeout: 5s
      start_period: 300s
      start_interval: 1s
    stop_grace_period: 30s

  # For your programs: 127.0.0.1:6432 leads to the primary, on whichever machine it is.
  primary:
    <<: *postgres
    command: [primary]
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --port=6432]
      interval: 10s
      # It finds no primary during a failover, which is no fault of its own.
      retries: 12
      timeout: 5s
      start_period: 300s
      start_interval: 1s

volumes:
  database:
  secrets:
