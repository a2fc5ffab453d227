# PostgreSQL under Patroni, as one member's database: see docs/optional/postgres-and-kubernetes.md#postgresql-on-the-members.
FROM debian:bookworm-slim
# Patroni makes the database, so the package must not.
RUN apt-get update && \
    apt-get install --yes --no-install-recommends postgresql-common && \
    echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf && \
    apt-get install --yes --no-install-recommends haproxy postgresql-15 patroni python3-etcd python3-psycopg2 && \
    rm -rf /var/lib/apt/lists/*
RUN --mount=source=guard-lock.py,target=/tmp/guard-lock.py python3 /tmp/guard-lock.py
COPY --chmod=755 database.sh /usr/local/bin/database
COPY --chmod=755 primary.sh /usr/local/bin/primary
COPY --chmod=755 client.sh /usr/local/bin/client
COPY --chmod=644 patroni.yaml /etc/patroni.yaml
USER postgres
ENV LANG=C.UTF-8 PATRONICTL_CONFIG_FILE=/etc/patroni.yaml PATH=/usr/lib/postgresql/15/bin:$PATH
CMD ["database"]
