# Gives the nodes one PostgreSQL as their DATABASE_URL, for queries of jobs and events in SQL: see docs/optional/jobs.md.
#
#   docker compose -f compose.yaml -f compose/mirror.yaml up --build --wait
#   docker compose -f compose.yaml -f compose/mirror.yaml exec mirror psql -c 'TABLE dstack_cluster.jobs'
#
# From this machine it is postgres://postgres:development@127.0.0.1:5440/postgres. MIRROR_PORT names another port, and
# DATABASE_PASSWORD, before the first start, another password. The nodes go on while the database is away, and fill it
# again if its volume is deleted.

x-node: &node
  environment:
    DATABASE_URL: postgres://postgres@mirror/postgres
    DATABASE_PASSWORD: &password ${DATABASE_PASSWORD:-development}
  depends_on:
    mirror: { condition: service_healthy }

services:
  mirror:
    # The image of postgres.yaml, without Patroni running.
    image: ${CLUSTER_IMAGE:-dstack-cluster:local}-postgres
    build: compose/postgres
    # The database gets its name last, so an interrupted first start leaves nothing that the next one would use.
    command:
      - bash
      - -ec
      - |
        if [ ! -d "$$PGDATA" ]; then
          rm -rf "$$PGDATA.new"
          initdb --pwfile=<(printenv PASSWORD) --auth-local=peer --auth-host=scram-sha-256 "$$PGDATA.new"
          echo 'host all all all scram-sha-256' >>"$$PGDATA.new/pg_hba.conf"
          mv "$$PGDATA.new" "$$PGDATA"
        fi
        exec postgres -h '*' -k /tmp
    environment:
      PASSWORD: *password
      PGDATA: /var/lib/postgresql/mirror
      PGHOST: /tmp
    init: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    tmpfs: ["/tmp:size=64m"]
    # `back` is internal, and so publishes no port.
    networks: [back, mirror]
    ports: ["127.0.0.1:${MIRROR_PORT:-5440}:5432"]
    volumes: ["mirror:/var/lib/postgresql"]
    healthcheck:
      test: [CMD, pg_isready]
      interval: 10s
      timeout: 5s
      start_period: 120s
      start_interval: 1s
    # At SIGTERM, PostgreSQL would wait for the nodes to disconnect.
    stop_signal: SIGINT
    restart: on-failure:10
  node1: *node
  node2: *node
  node3: *node

networks:
  mirror:

volumes:
  mirror:
