# An app and a database with a volume, a secret and the image's own health check.
services:
  app:
    build: { context: ../images, target: app }
    restart: always
    cpus: 0.25
    deploy: { replicas: 3 }
    ports: ["8000"]
    secrets: [password]
    environment:
      STORE: http://db:${DB_PORT:-5000}
      PASSWORD_FILE: /run/secrets/password
    depends_on:
      db: { condition: service_healthy }
  db:
    build: { context: ../images, target: store }
    restart: always
    cpus: 0.25
    secrets: [password]
    environment:
      PASSWORD_FILE: /run/secrets/password
    volumes:
      - data:/data

volumes:
  data:

secrets:
  password:
    file: password.txt
