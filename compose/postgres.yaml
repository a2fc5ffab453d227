# PostgreSQL that survives the loss of a machine: see docs/optional/postgres-and-kubernetes.md#postgresql-on-the-members.
#
#   docker compose -f compose.yaml -f compose/postgres.yaml up --build --wait
#
# Three machines as `deploy --with compose/postgres/member.yaml` makes them: each has a node, `connect` and a database
# in one network namespace. The databases reach each other only through their nodes. As in CVMs, the nodes speak TLS,
# and the store's permissions are on.

# Holds a machine's network, so that each of its programs can restart alone, and writes the names of shared ports.
x-machine: &machine
  image: ${CLUSTER_IMAGE:-dstack-cluster:local}
  pull_policy: never
  command:
    - sh
    - -c
    - for slot in $$(seq 0 255); do echo "127.77.0.$$slot database$$slot.cluster"; done >>/etc/hosts; exec sleep infinity
  init: true
  user: "0:0"
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: always

x-node-environment: &node-environment
  TLS: attested
  # A hash from `dstack-cluster password` makes you root of the store.
  ROOT_PASSWORD: ${ROOT_PASSWORD:-none}
  SHARED_PORTS: database:5432,database:8008
  SHARED_PORTS_FILE: /run/member/member.env

# bash speaks no TLS.
x-node-health: &through-connect
  test:
    - CMD
    - bash
    - -c
    - >-
      exec 3<>/dev/tcp/127.0.0.1/2379 && printf 'GET /health HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3 &&
      head -n 1 <&3 | grep ' 200 '

x-connect: &connect
  extends: { file: compose/postgres/member.yaml, service: connect }
  image: ${CLUSTER_IMAGE:-dstack-cluster:local}-connect

x-database: &database
  extends: { file: compose/postgres/member.yaml, service: database }
  image: ${CLUSTER_IMAGE:-dstack-cluster:local}-postgres

x-primary: &primary
  extends: { file: compose/postgres/member.yaml, service: primary }
  image: ${CLUSTER_IMAGE:-dstack-cluster:local}-postgres
  pull_policy: never

services:
  disks:
    volumes: ["member1:/disks/member1", "member2:/disks/member2", "member3:/disks/member3"]
  ready:
    environment:
      NODE_URLS: https://node1:8080,https://node2:8080,https://node3:8080

  machine1:
    <<: *machine
    networks:
      mesh: { aliases: [node1.mesh] }
      back: { aliases: [node1] }
      front: { aliases: [machine1.front] }
    ports: ["127.0.0.1:${NODE1_PORT:-8081}:8080", "127.0.0.1:${DATABASE1_PORT:-5441}:6432"]
  node1:
    network_mode: service:machine1
    networks: !reset []
    ports: !reset []
    environment:
      <<: *node-environment
      ENDPOINT: https://127.0.0.1:${NODE1_PORT:-8081}
    volumes: ["member1:/run/member"]
    healthcheck: *through-connect
  connect1:
    <<: *connect
    build: { context: ., dockerfile: compose/Dockerfile, target: connect }
    network_mode: service:machine1
    depends_on: [node1]
    environment: { DSTACK_SIMULATOR_ENDPOINT: /cluster/sockets/node1/dstack.sock }
    volumes: !override ["sockets:/cluster/sockets", "secrets1:/run/secrets"]
  database1:
    <<: *database
    build: compose/postgres
    network_mode: service:machine1
    environment: { PATRONI_NAME: machine1 }
    volumes: ["database1:/var/lib/postgresql", "secrets1:/run/secrets:ro", "member1:/run/member:ro"]
  primary1:
    <<: *primary
    network_mode: service:machine1
    environment: { ALSO_LISTEN: machine1.front }

  machine2:
    <<: *machine
    networks:
      mesh: { aliases: [node2.mesh] }
      back: { aliases: [node2] }
      front: { aliases: [machine2.front] }
    ports: ["127.0.0.1:${NODE2_PORT:-8082}:8080", "127.0.0.1:${DATABASE2_PORT:-5442}:6432"]
  node2:
    network_mode: service:machine2
    networks: !reset []
    ports: !reset []
    environment:
      <<: *node-environment
      ENDPOINT: https://127.0.0.1:${NODE2_PORT:-8082}
    volumes: ["member2:/run/member"]
    healthcheck: *through-connect
  connect2:
    <<: *connect
    pull_policy: never
    network_mode: service:machine2
    depends_on: [node2]
    environment: { DSTACK_SIMULATOR_ENDPOINT: /cluster/sockets/node2/dstack.sock }
    volumes: !override ["sockets:/cluster/sockets", "secrets2:/run/secrets"]
  database2:
    <<: *database
    pull_policy: never
    network_mode: service:machine2
    environment: { PATRONI_NAME: machine2 }
    volumes: ["database2:/var/lib/postgresql", "secrets2:/run/secrets:ro", "member2:/run/member:ro"]
  primary2:
    <<: *primary
    network_mode: service:machine2
    environment: { ALSO_LISTEN: machine2.front }

  machine3:
    <<: *machine
    networks:
      mesh: { aliases: [node3.mesh] }
      back: { aliases: [node3] }
      front: { aliases: [machine3.front] }
    ports: ["127.0.0.1:${NODE3_PORT:-8083}:8080", "127.0.0.1:${DATABASE3_PORT:-5443}:6432"]
  node3:
    network_mode: service:machine3
    networks: !reset []
    ports: !reset []
    environment:
      <<: *node-environment
      ENDPOINT: https://127.0.0.1:${NODE3_PORT:-8083}
    volumes: ["member3:/run/member"]
    healthcheck: *through-connect
  connect3:
    <<: *connect
    pull_policy: never
    network_mode: service:machine3
    depends_on: [node3]
    environment: { DSTACK_SIMULATOR_ENDPOINT: /cluster/sockets/node3/dstack.sock }
    volumes: !override ["sockets:/cluster/sockets", "secrets3:/run/secrets"]
  database3:
    <<: *database
    pull_policy: never
    network_mode: service:machine3
    environment: { PATRONI_NAME: machine3 }
    volumes: ["database3:/var/lib/postgresql", "secrets3:/run/secrets:ro", "member3:/run/member:ro"]
  primary3:
    <<: *primary
    network_mode: service:machine3
    environment: { ALSO_LISTEN: machine3.front }

volumes:
  database1:
  database2:
  database3:
  secrets1:
  secrets2:
  secrets3:
  member1:
  member2:
  member3:
