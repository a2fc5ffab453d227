# One node in one dstack CVM: this file is the `docker_compose_file` of its app-compose.json, the
# same text for every member, so that all have one compose hash. See docs/deploy/phala.md.
#
# All that decides whom a node believes stands here: `dstack-cluster app-compose` writes a cluster's values
# into it. Only what differs from member to member, or is secret, comes as encrypted environment, which
# the host can replace: see docs/security/README.md.

services:
  node:
    # By digest, which `dstack-cluster release` writes here: the compose hash covers this text, not a
    # variable's value, and it is the digest in it that fixes the code which the contract admits.
    image: ${NODE_IMAGE:?an image by digest, name@sha256:...}
    command: ["node", "--max-semi-space-size=32", "--no-incremental-marking-task", "--no-allocation-site-pretenuring", "node/src/main.js"]
    read_only: true
    # The guest agent's socket belongs to root, the data's folder to the image's own user.
    user: "0:0"
    cap_drop: [ALL]
    cap_add: [DAC_OVERRIDE]
    security_opt: ["no-new-privileges:true"]
    tmpfs: ["/tmp:size=64m"]
    # The store's memory quota follows this limit, or else the CVM's memory: see docs/operate/capacity.md.
    # mem_limit: NODE_MEMORY_LIMIT
    # "" is unset: the node's own default, as docs/reference/configuration.md has it.
    environment:
      # Each member's own, from its host. By default dstack's gateway leads there, under GATEWAY_DOMAIN; the
      # node fills in its own instance id.
      ENDPOINT: ${ENDPOINT:-https://{instanceId}-8080s.{gatewayDomain}}
      PEER_ENDPOINT: ${PEER_ENDPOINT:-{instanceId}-8181s.{gatewayDomain}:443}
      GATEWAY_DOMAIN: ${GATEWAY_DOMAIN:-}
      TOKEN_ID: ${TOKEN_ID:-}
      RPC_KEYS: ${RPC_KEYS:-}
      DATABASE_PASSWORD: ${DATABASE_PASSWORD:-}
      LOG_LEVEL: ${LOG_LEVEL:-info}
      BACKUP_S3_CREDENTIALS: ${BACKUP_S3_CREDENTIALS:-}
      # The cluster's.
      RPC_URLS: ""
      RPC_QUORUM: ""
      RPC_PLAINTEXT: "refused"
      CONTRACT_ADDRESS: ""
      PCCS_URL: "https://pccs.phala.network"
      PCCS_CERTIFICATE: ""
      COLLATERAL_GRACE_MS: "259200000"
      TCB_POLICY: "UpToDate,SWHardeningNeeded"
      TCB_GRACE_MS: "1296000000"
      APP_OS_MISMATCH: "refuse"
      REATTEST_EVERY_MS: "300000"
      QUOTE_AGE_MS_MAX: "600000"
      HEARTBEAT_MS: "100"
      SUSPECT_AFTER_MS: "1000"
      VOTE_FALLBACK_MS: "2000"
      CHAIN_WAIT_MS: "500"
      CALL_MS_MAX: "5000"
      SNAPSHOT_EVERY: "20000"
      STORE_MEMORY_QUOTA: ""
      STORE_DISK_QUOTA: ""
      STORE_ANONYMOUS_QUOTA: ""
      # The public keys of age to which backups are encrypted. Without one, the cluster cannot be backed up.
      BACKUP_RECIPIENTS: ""
      # Standby clusters that may restore private state, and old ones whose private state this one may restore.
      # Whoever has the key of a recipient can read all private state. See docs/build/private-state.md.
      PRIVATE_BACKUP_RECIPIENTS: ""
      PRIVATE_BACKUP_SIGNERS: ""
      # "s3://bucket/prefix": the members write backups there by a schedule. See docs/operate/backup.md.
      BACKUP_S3_URL: ""
      BACKUP_S3_ENDPOINT: ""
      BACKUP_S3_REGION: "us-east-1"
      BACKUP_S3_STYLE: "path"
      BACKUP_SCHEDULE: ""
      BACKUP_KEEP: "14"
      COLD_START: "all"
      ACCEPT_DATA_LOSS: ""
      # "on": root may restore a backup into this cluster, once, while it is empty.
      ALLOW_RESTORE: "off"
      # How long apps are served without the chain. `deploy` gives a new cluster three days.
      CHAIN_GRACE_MS: "3600000"
      MAX_CHAIN_LAG_MS: ""
      CHAIN_POLL_MS: "60000"
      DURABILITY: "fsync"
      CONFIRMATIONS: "1"
      # The store's permissions are on from the start; nobody is root until a password is named here.
      ROOT_PASSWORD: "none"
      # Services of your own: files of the image, separated by commas.
      SERVICES: ""
      # The built-in services that run: "all" that the image has, "none", or names such as "counter,flags".
      SERVICES_ON: "all"
      SERVICES_OFF: ""
      # PostgreSQL, for a mirror of events and jobs; this file is public, so the password has its own place.
      DATABASE_URL: ""
      # A Kubo node's RPC API, which keeps the members' files in place of their disks.
      IPFS_API_URL: ""
      # "sealed": only members can tell how much room each has for deployments.
      CAPACITY: ""
      # The memory that deployments may have, in MB; by default 80 % of the CVM's.
      CAPACITY_MEMORY_MB: ""
      # "/var/run/docker.sock": runs deployments on this CVM's engine. It takes the mount below as well.
      DOCKER_SOCKET: ""
      # Ports of other services in this file, which those of the other members may reach: see docs/optional/ports.md.
      SHARED_PORTS: ""
      SHARED_PORTS_NETWORK: ""
      SHARED_PORTS_FILE: ""
      # Ports that deployments may have in front of their replicas. They are published as well.
      FRONT_PORTS: ""
      # A contract that is told how workers did, and endpoints of its chain where that is another one.
      REPUTATION_BOOK: ""
      REPUTATION_RPC_URLS: ""
      TRANSACTION_GWEI_MAX: "100000000"
      REMOVE_AFTER_MS: ""
      CHECKPOINT_EVERY: "1000"
      CHECKPOINT_MS: "5000"
      ANCHOR_EVERY_MS: ""
      APP_ANCHORS_PER_DAY: ""
      # Clients speak to the enclave itself: no host in between can read or change anything.
      TLS: "attested"
      # The authority for client certificates, which name users of the store. Give only its certificate's base64.
      CLIENT_CA: ""
      # "GET /status,POST /increment": routes that anyone may call, also on port 80 behind the gateway's TLS.
      PUBLIC_ROUTES: ""
      # "https://app.example": the origins of web pages that may make sealed calls on that port, and sign users in.
      SITES: ""
      # The origins of web pages that may write, and the most requests a second for one caller.
      CORS_ORIGINS: ""
      RATE_LIMIT: ""
      TRUSTED_PROXIES: ""
      # The gateway's network, usually "10.0.0.0/8": it then names each client. Needs dstack 0.5.9.
      PROXY_PROTOCOL_FROM: ""
      # "/run/health/status": the gateway sends the app id's connections only to healthy members. Needs dstack 0.6.
      HEALTH_FILE: ""
      # "on" for clients that read the names of fields in snake_case.
      SNAKE_CASE: "off"
      # "3.5.24" for clients that refuse a newer etcd.
      REPORTED_ETCD_VERSION: ""
      # This container's: the rest of the file goes with them.
      HTTP_HOST: "0.0.0.0"
      HTTP_PORT: "8080"
      PUBLIC_PORT: "8079"
      PEER_HOST: "0.0.0.0"
      PEER_PORT: "8181"
      DATA_DIR: "/data"
      LOG_DIR: ""
      DSTACK_SIMULATOR_ENDPOINT: ""
      LOCAL_CLUSTER: ""
      # Makes the wallet this member's own: see docs/security/README.md.
      WALLET_SECRET: "/keys/wallet"
      TLS_CERT: ""
      TLS_KEY: ""
      ATTESTATION_ROOT: ""
      OS_MEASUREMENTS: ""
      # `app-compose` adds a hash of this file to the name of every service, and writes this service's name here.
      MEASURED_SERVICE: ""
    volumes:
      - /var/run/dstack.sock:/var/run/dstack.sock
      # - /var/run/docker.sock:/var/run/docker.sock
      # - /run/health:/run/health
      - data:/data
      - keys:/keys
    # A process that runs out of memory would leave its keys on the disk.
    ulimits: { core: 0 }
    # The gateway publishes both. With PUBLIC_ROUTES or SITES, `app-compose` adds port 80.
    ports: ["8080:8080", "8181:8181"]
    # 75: only this boot is at its end, as when a newer one replaced it; a new process may take part.
    restart: on-failure
    stop_grace_period: 10s

volumes:
  data:
  keys:
