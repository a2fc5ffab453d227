# A migration that runs once, and workers that start after it. Like blog, it has a `db` with a volume `data`.
x-common: &common
  build: { context: ../images, target: app }
  cpus: 0.25

services:
  db:
    <<: *common
    build: { context: ../images, target: store }
    restart: unless-stopped
    volumes:
      - data:/data
  migrate:
    <<: *common
    command: node /migrate.mjs
    configs:
      - source: migration
        target: /migrate.mjs
    depends_on:
      db: { condition: service_healthy }
  worker:
    <<: *common
    restart: on-failure
    deploy: { replicas: 3 }
    ports: ["8000"]
    environment:
      STORE: http://db:5000
    depends_on:
      migrate: { condition: service_completed_successfully }

volumes:
  data:

configs:
  migration:
    content: await fetch("http://db:5000/migrated", { method:"POST" });
