/**
 * Declares every variable of a node. The schema, the host's variables and the manual's tables are derived from this.
 *
 * To add a variable, declare it here, use it in config.ts, add its line to compose/dstack.yaml, and run `npm run docs`.
 * A node reports invalid variables in the order of this table.
 */
import { calendarExpected } from "../lib/calendar.ts";
import { collateralGrace, tcbGrace, tcbStatuses } from "../runtime/attestation.ts";
import { chainGraceMsDefault, chainGraceMsMax } from "../runtime/contract/chainGrace.ts";
import {
  readRecipients,
  readS3Credentials,
  readS3Location,
  readSchedule,
  readSigners,
} from "./backupValues.ts";
import { type Declaration, type NamedDeclaration, threats } from "./declaration.ts";
import { readDomain, withPlaceholders } from "./placeholders.ts";
import { readRpcKeys, rpcUrls } from "./rpcUrls.ts";
import {
  frontPortsMax,
  readLoopbackNetwork,
  readPortRange,
  readSharedPorts,
  sharedPortsMax,
} from "./sharedPorts.ts";
import { mebibyte } from "./sizes.ts";
import {
  logLevels,
  oneOf,
  readAddress,
  readAgentEndpoint,
  readAuthorities,
  readCertificate,
  readDamageIds,
  readDatabase,
  readHost,
  readHostAndPort,
  readHttpOrigin,
  readLogLevel,
  readNames,
  readNetworks,
  readOrigin,
  readOrigins,
  readOriginWithLogin,
  readPaths,
  readRootPassword,
  readRoutes,
  readServicesOn,
  readSites,
  readTcbPolicy,
  readTokenId,
  readUrl,
  secret,
  size,
  text,
  url,
  wholeNumber,
  wholeNumberOrForever,
} from "./values.ts";

const thirtyDaysMs = 2_592_000_000;

/** The default limit on a transaction's cost, in gwei (billionths of the chain's coin): a tenth of one coin. */
export const transactionGweiMax = 100_000_000;

export const variables = {
  RPC_URLS: {
    schema: rpcUrls,
    group: "chain",
    description:
      "The chain's RPC endpoints, each on a different host. `{key}` is a placeholder for an API key.",
    setBy: "operator",
    threat: threats.fakeContract,
  },
  RPC_KEYS: {
    schema: secret("keys of letters, digits, _ and -, separated by commas", readRpcKeys).optional(),
    group: "chain",
    description: "The API keys, in the order of their placeholders.",
    setBy: "host",
    position: 5,
    threat:
      "Endpoints stop working, or the requests become visible in the host's account with the provider. A key may contain only letters, digits, `_` and `-`, so it cannot redirect requests to another host or path. Avoid providers where the key can select a fork or a simulation.",
  },
  RPC_QUORUM: {
    schema: wholeNumber(1, 100).optional(),
    group: "chain",
    description:
      "How many endpoints must agree on a change of leader or membership. With 1, the node trusts any single endpoint.",
    whenUnset: "a majority, so both of two endpoints",
    setBy: "operator",
    threat: threats.fakeContract,
  },
  RPC_PLAINTEXT: {
    schema: oneOf(["refused", "allowed"]).default("refused"),
    group: "chain",
    description: "Whether endpoints on other machines may use plain HTTP.",
    setBy: "operator",
    threat: threats.fakeContract,
  },
  CONTRACT_ADDRESS: {
    schema: text("an address, 0x and 40 hex digits", readAddress),
    group: "chain",
    description: "The address of the membership contract.",
    setBy: "operator",
    threat: threats.fakeContract,
  },
  DSTACK_SIMULATOR_ENDPOINT: {
    schema: url("a socket's path or an http URL", readAgentEndpoint).optional(),
    group: "attestation",
    description: "The address of the guest agent.",
    whenUnset: "dstack's standard socket",
    setBy: "container",
    threat: threats.knownKeys,
  },
  WALLET_SECRET: {
    schema: text("a file's path", (value) => value).optional(),
    group: "attestation",
    description:
      "A file with a secret that is needed to derive [this node's wallet](docs/security/hosts-and-network.md#a-wallet-for-each-member). The node creates it at its first start, and [saves its keys](docs/operate/rotate-keys.md) beside it. Keep it on the CVM's disk.",
    whenUnset: "none, so every instance of the app can derive the wallet",
    setBy: "container",
    threat: threats.knownKeys,
  },
  ENDPOINT: {
    schema: url(
      "an http URL of a host name (letters, digits, dots, hyphens) or an IPv4 address, without a path",
      withPlaceholders(readOrigin),
    ),
    group: "addresses",
    description:
      "The URL at which clients reach this node. Use https if the node serves TLS. The other members [probe this URL](docs/start/concepts.md#when-members-vote).",
    setBy: "host",
    position: 1,
    threat:
      "This member's clients are sent to another machine. That machine can return false responses, but cannot forge receipts. Its web pages may also send writes to every member, with the permissions of whoever signs in on them.",
  },
  PEER_ENDPOINT: {
    schema: text("host:port, such as 10.0.0.1:9090", withPlaceholders(readHostAndPort)),
    group: "addresses",
    description: "The address at which other members reach this node.",
    setBy: "host",
    position: 2,
    threat:
      "The other members connect to an arbitrary address, which isolates this member. Without the boot key, whoever listens there learns only their public attestations. Each change costs gas.",
  },
  GATEWAY_DOMAIN: {
    schema: text("a domain name in lower case, of at most 128 characters", readDomain).optional(),
    group: "addresses",
    description:
      "Replaces `{gatewayDomain}` in the two endpoints. The guest agent supplies `{instanceId}` and `{appId}`.",
    setBy: "host",
    position: 3,
    threat: "It is part of `ENDPOINT` and `PEER_ENDPOINT`, and has the same effects.",
  },
  TLS: {
    schema: oneOf(["off", "attested"]).optional(),
    group: "clients",
    description:
      "With `attested`, the node serves [TLS 1.3 with a key that is generated in the enclave](docs/build/connect.md).",
    whenUnset: "`off`",
    setBy: "operator",
    threat: threats.exposedRequests,
  },
  TLS_CERT: {
    schema: text("a file's path", (value) => value).optional(),
    group: "clients",
    description:
      "A PEM file with an ordinary certificate, as an alternative to attested TLS. The node notices when the certificate and its key are [renewed](docs/build/connect.md#an-ordinary-certificate).",
    setBy: "container",
    threat: threats.exposedRequests,
  },
  TLS_KEY: {
    schema: text("a file's path", (value) => value).optional(),
    group: "clients",
    description: "A PEM file with the key of `TLS_CERT`.",
    setBy: "container",
    threat: threats.exposedRequests,
  },
  CLIENT_CA: {
    schema: text(
      "a CA certificate, or several: PEM, or their base64 contents separated by commas",
      readAuthorities,
    ).optional(),
    group: "clients",
    description:
      "The certificate authorities whose client certificates identify [users](docs/build/users.md#certificates).",
    setBy: "operator",
    threat: threats.rootAccess,
  },
  HTTP_HOST: {
    schema: text("a host name or an address to listen on", readHost).default("0.0.0.0"),
    group: "addresses",
    description: "The address on which the node listens for clients.",
    setBy: "container",
    threat: threats.isolatedNode,
  },
  HTTP_PORT: {
    schema: wholeNumber(1, 65_535).default(8_080),
    group: "addresses",
    description: "The port on which the node listens for clients.",
    setBy: "container",
    threat: threats.isolatedNode,
  },
  PUBLIC_PORT: {
    schema: wholeNumber(1, 65_535).default(8_079),
    group: "addresses",
    description:
      "The port on which the node serves `PUBLIC_ROUTES`, and the pages of `SITES`. A CVM publishes it as port 80.",
    setBy: "container",
    threat: threats.isolatedNode,
  },
  PEER_HOST: {
    schema: text("a host name or an address to listen on", readHost).default("0.0.0.0"),
    group: "addresses",
    description: "The address on which the node listens for other members.",
    setBy: "container",
    threat: threats.isolatedNode,
  },
  PEER_PORT: {
    schema: wholeNumber(1, 65_535).default(9_090),
    group: "addresses",
    description: "The port on which the node listens for other members.",
    setBy: "container",
    threat: threats.isolatedNode,
  },
  SHARED_PORTS: {
    schema: text(
      `at most ${sharedPortsMax} of NAME:PORT, NAME:PORT=TARGET or NAME:PORT=TARGET+slot, separated by commas, each PORT once, each NAME in lower case and ending in a letter`,
      readSharedPorts,
    ).default([]),
    group: "services",
    description:
      "The [ports](docs/optional/ports.md) that programs on other members may connect to, such as `database:5432`.",
    setBy: "operator",
    threat: threats.wrongPorts,
  },
  SHARED_PORTS_NETWORK: {
    schema: text(
      "the first three numbers of loopback addresses, from 127.0.1 to 127.255.254",
      readLoopbackNetwork,
    ).default("127.77.0"),
    group: "services",
    description: "The first three octets of the loopback addresses for shared ports.",
    setBy: "operator",
    threat: threats.wrongPorts,
  },
  SHARED_PORTS_FILE: {
    schema: text("a file's path", (value) => value).optional(),
    group: "services",
    description:
      "A file to which the node writes this member's slot, address and host names, for programs that use shared ports.",
    setBy: "operator",
    threat: threats.overwrittenFile,
  },
  FRONT_PORTS: {
    schema: text(
      `a range of at most ${frontPortsMax} ports, such as 9000-9009`,
      readPortRange,
    ).optional(),
    group: "services",
    description:
      "The ports that deployments may use [for load balancing](docs/optional/ports.md#one-port-in-front-of-a-deployment).",
    setBy: "operator",
    threat: threats.wrongPorts,
  },
  DATA_DIR: {
    schema: text("a directory's path", (value) => value).default("data"),
    group: "disk",
    description:
      "The directory for the log and the snapshots. Only one process can use it at a time.",
    setBy: "container",
    threat: threats.otherDirectory,
  },
  ATTESTATION_ROOT: {
    schema: text("a file's path", (value) => value).optional(),
    group: "attestation",
    description: "A file (PEM or DER) with the root certificate against which quotes are verified.",
    whenUnset: "Intel's root certificate",
    setBy: "container",
    threat: threats.weakAttestation,
  },
  PCCS_URL: {
    schema: url("an http URL", readUrl).default("https://pccs.phala.network"),
    group: "attestation",
    description:
      "The server from which the node fetches collateral, which is Intel's signed data for verifying quotes.",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  PCCS_CERTIFICATE: {
    schema: text("a certificate: PEM, or only its base64 content", readCertificate).optional(),
    group: "attestation",
    description:
      "The self-signed certificate of your own PCCS, or that of its authority (PEM). `dstack-cluster doctor` prints it.",
    whenUnset: "none, so the PCCS needs a publicly trusted certificate",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  TCB_POLICY: {
    schema: text(`some of ${tcbStatuses.join(", ")}, separated by commas`, readTcbPolicy).default([
      "UpToDate",
      "SWHardeningNeeded",
    ]),
    group: "attestation",
    description:
      "The accepted [TCB statuses](docs/start/glossary.md). `Revoked` is never accepted.",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  TCB_GRACE_MS: {
    schema: wholeNumber(0, tcbGrace.daysMax * tcbGrace.dayMs).default(
      tcbGrace.daysDefault * tcbGrace.dayMs,
    ),
    group: "attestation",
    description:
      "How long a machine is still accepted [after Intel raises the TCB level](docs/security/attestation.md#when-intel-raises-the-tcb-level), up to 90 days. 0 turns this off.",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  OS_MEASUREMENTS: {
    schema: text("a file's path", (value) => value).optional(),
    group: "attestation",
    description: "A JSON file with the measurements of the accepted OS images.",
    whenUnset: "any image that dstack's KMS accepts",
    setBy: "container",
    threat: threats.weakAttestation,
  },
  APP_OS_MISMATCH: {
    schema: oneOf(["refuse", "report"]).default("refuse"),
    group: "attestation",
    description:
      "What happens to an app whose [measured OS](docs/security/attestation.md#an-apps-os) matches no member's. With `report` it signs in, so a host that has an app's dstack key can read the app's private keys.",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  REATTEST_EVERY_MS: {
    schema: wholeNumber(1_000, 86_400_000).default(300_000),
    group: "attestation",
    description:
      "How often each member's attestation is verified again. It is also verified whenever the contract's allow-lists change.",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  COLLATERAL_GRACE_MS: {
    schema: wholeNumber(0, collateralGrace.msMax).default(collateralGrace.msDefault),
    group: "attestation",
    description: "How long expired collateral is still used while the PCCS is unreachable.",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  TOKEN_ID: {
    schema: text("a token's id, a whole number", readTokenId).optional(),
    group: "attestation",
    description:
      "The membership token with which the node registers. Set it for new nodes if untrusted accounts hold tokens, because any holder can assign a token to any new wallet.",
    whenUnset: "the token that is assigned to the wallet",
    setBy: "host",
    position: 4,
    threat:
      "The node cannot join, because the contract refuses a token that is not assigned to the node's wallet.",
  },
  HEARTBEAT_MS: {
    schema: wholeNumber(10, 60_000).default(100),
    group: "elections",
    description: "The interval between the leader's heartbeats.",
    setBy: "operator",
    threat: threats.badTiming,
  },
  SUSPECT_AFTER_MS: {
    schema: wholeNumber(30, 600_000).default(1_000),
    group: "elections",
    description:
      "The election timeout: a member votes against a leader from which it has not heard for this long. It must be at least three heartbeats. The [governance](docs/optional/governance.md#parameters) can override it.",
    setBy: "operator",
    threat: threats.badTiming,
  },
  VOTE_FALLBACK_MS: {
    schema: wholeNumber(100, 600_000).default(2_000),
    group: "elections",
    description:
      "If there is no new leader after this time, each member sends its own vote to the chain.",
    setBy: "operator",
    threat: threats.badTiming,
  },
  CHAIN_WAIT_MS: {
    schema: wholeNumberOrForever(0, 600_000).default(500),
    group: "elections",
    description:
      "How long an elected leader waits for the contract to name it. After that it serves anyway, and the contract [records it later](docs/start/concepts.md#leaders-that-are-not-recorded-yet). With `forever`, the contract always comes first, and there is no new leader without the chain. Use the same setting on all members.",
    setBy: "operator",
    threat: threats.badTiming,
  },
  CALL_MS_MAX: {
    schema: wholeNumber(100, 600_000).default(5_000),
    group: "clients",
    description:
      "The timeout for a client's call, including the time that it [waits for a leader](docs/build/http.md#during-an-election).",
    setBy: "operator",
    threat: threats.badTiming,
  },
  CONFIRMATIONS: {
    schema: wholeNumber(1, 1_000).default(1),
    group: "chain",
    description:
      "After how many blocks a change of leader or membership or a contract's event is final, and a service's transfer is reported, counting the block that contains it. The same delay needs more on a faster chain. A new leader serves before the change is final, unless too few members have the log.",
    setBy: "operator",
    threat: threats.outdatedChain,
  },
  TRANSACTION_GWEI_MAX: {
    schema: wholeNumber(1_000, 1_000_000_000_000).default(transactionGweiMax),
    group: "chain",
    description: "The maximum cost of one transaction including its retries, in gwei.",
    setBy: "operator",
    threat: "Drain wallets, or make the node offer too low a fee for an election.",
  },
  CHECKPOINT_EVERY: {
    schema: wholeNumber(1, 1_000_000).default(1_000),
    group: "disk",
    description:
      "The number of log entries after which the members sign a [checkpoint](docs/security/verify.md#receipts). They sign at most four a second.",
    setBy: "operator",
    threat: threats.lostWrites,
  },
  CHECKPOINT_MS: {
    schema: wholeNumber(100, 3_600_000).default(5_000),
    group: "disk",
    description: "The longest delay from a write to the next checkpoint.",
    setBy: "operator",
    threat: threats.lostWrites,
  },
  ANCHOR_EVERY_MS: {
    schema: wholeNumber(1_000, thirtyDaysMs).optional(),
    group: "disk",
    description:
      "How often the leader writes the newest checkpoint to the chain. For a new cluster, `deploy --phala` and `deploy --vmm` set it to one hour, or to more if gas is expensive. So does `start` with `SERVICES`.",
    whenUnset: "never",
    setBy: "operator",
    threat: threats.lostWrites,
  },
  APP_ANCHORS_PER_DAY: {
    schema: wholeNumber(0, 1_000_000).default(1_000),
    group: "disk",
    description:
      "How many anchors each app or service may cause in a day by [anchored calls](docs/build/anchored-calls.md). The leader's wallet pays for them. With 0, such calls are refused.",
    setBy: "operator",
    threat: "Drain wallets, or make the node offer too low a fee for an election.",
  },
  REMOVE_AFTER_MS: {
    schema: wholeNumber(10_000, thirtyDaysMs).optional(),
    group: "elections",
    description:
      "The leader removes a member that has been unreachable for this long. The time starts again after the others have lost their quorum.",
    whenUnset: "never",
    setBy: "operator",
    threat: "Make the node remove other members early.",
  },
  PUBLIC_ROUTES: {
    schema: text(
      "routes such as PUT /seats/:seat, or open, separated by commas",
      readRoutes,
    ).default([]),
    group: "clients",
    description:
      "The routes that anyone may call without a login, on the client port and under [the public URL](docs/build/http.md#the-public-url). The entry `open` stands for the routes that your own services declare as `open`.",
    whenUnset: "none",
    setBy: "operator",
    threat: "Let anyone make calls that need a permission.",
  },
  SITES: {
    schema: text(
      "origins without a path or a wildcard, such as https://app.example or http://localhost:3000, separated by commas; only localhost may lack TLS",
      readSites,
    ).default([]),
    group: "clients",
    description:
      "The origins of [web pages](docs/build/pages.md#sealed-calls) that may make sealed calls, and sign their users in.",
    whenUnset: "none",
    setBy: "operator",
    threat: "Let its own web page sign users in, and read their data.",
  },
  CORS_ORIGINS: {
    schema: text("origins such as https://app.example, separated by commas", readOrigins).default(
      [],
    ),
    group: "clients",
    description:
      "The origins of web pages that may write and sign in, and read while permissions are off.",
    whenUnset: "the members' own origins, and localhost for reads",
    setBy: "operator",
    threat: "Let its own web page send writes from users' browsers.",
  },
  RATE_LIMIT: {
    schema: wholeNumber(1, 1_000_000).optional(),
    group: "clients",
    description:
      "The maximum number of requests per second for each user, or for each address if there is no user. An address has a second allowance for services' routes. Further requests get 429 with `Retry-After`, or `RESOURCE_EXHAUSTED`. In a stream of gRPC or JSON each message counts, and is delayed instead of refused. `/health` and `/metrics` are exempt.",
    setBy: "operator",
    threat: threats.refusedClients,
  },
  TRUSTED_PROXIES: {
    schema: text(
      "addresses or networks such as 10.0.0.0/8, separated by commas",
      readNetworks,
    ).default([]),
    group: "clients",
    description:
      "The proxies whose `X-Forwarded-For` header is trusted. The client's address is the last entry that is not a trusted proxy.",
    setBy: "operator",
    threat: threats.refusedClients,
  },
  REPORTED_ETCD_VERSION: {
    // kubeadm 1.34 refuses a version before 3.5.24, and Go's client 3.7 can refuse one before 3.6.
    schema: oneOf(["3.7.1", "3.5.24"]).default("3.7.1"),
    group: "clients",
    description:
      "The [version of etcd](docs/build/etcd-api.md#the-reported-version) that clients see. It changes only the number.",
    setBy: "operator",
    threat: threats.refusedClients,
  },
  MEASURED_SERVICE: {
    schema: text("the name of a service", (value) => value).optional(),
    group: "attestation",
    description:
      "The name of the node's service in the measured compose file. `app-compose` sets it, so that the node can [compare itself with that file](docs/security/hosts-and-network.md#the-environment-of-a-cvm).",
    setBy: "app-compose",
    threat: "Pass an old release off as the measured one.",
  },
  PROXY_PROTOCOL_FROM: {
    schema: text(
      "addresses or networks such as 10.0.0.0/8, separated by commas",
      readNetworks,
    ).default([]),
    group: "clients",
    description:
      "The TCP proxies that [name their clients](docs/deploy/network.md#client-addresses) with the PROXY protocol, version 1 or 2. Their connections to `HTTP_PORT`, `PUBLIC_PORT` and `PEER_PORT` are closed unless a header of at most 2 KiB arrives within three seconds. No header is accepted from other addresses.",
    setBy: "operator",
    threat: "Let clients choose their own addresses.",
  },
  HEALTH_FILE: {
    schema: text("a file's path", (value) => value).optional(),
    group: "clients",
    description:
      "A file to which the node writes the result of `/health` every second, for [dstack's health checks](docs/deploy/network.md#one-address-for-the-cluster). Failures of up to five seconds, such as elections, are not reported.",
    setBy: "operator",
    threat: threats.overwrittenFile,
  },
  SNAKE_CASE: {
    schema: oneOf(["off", "on"]).default("off"),
    group: "clients",
    description:
      "Adds [field names in snake_case](docs/optional/earlier-systems.md#routes-of-the-members) to responses.",
    setBy: "operator",
    threat: threats.refusedClients,
  },
  SERVICES: {
    schema: text("files, separated by commas", readPaths).default([]),
    group: "services",
    description: "The files with [your own services](docs/build/first-service.md).",
    setBy: "operator",
    threat: threats.otherPrograms,
  },
  SERVICES_ON: {
    schema: text("all, none, or names separated by commas", readServicesOn).default("all"),
    group: "services",
    description:
      "The [built-in services](docs/reference/configuration.md#choosing-the-services) that run. `all` means all that the image has.",
    setBy: "operator",
    threat: threats.otherPrograms,
  },
  SERVICES_OFF: {
    schema: text("names, separated by commas", readNames).default([]),
    group: "services",
    description: "The built-in services that do not run. A name cannot be in both lists.",
    setBy: "operator",
    threat: threats.otherPrograms,
  },
  DATABASE_URL: {
    schema: url("postgres://user:password@host/database", readDatabase).optional(),
    group: "services",
    description:
      "The database in which the node keeps [a copy of events and jobs](docs/optional/jobs.md#jobs-in-sql). Add `?sslmode=verify-full` to protect the connection.",
    setBy: "operator",
    threat: "Read events and jobs.",
  },
  DATABASE_PASSWORD: {
    schema: secret("a password", (value) => value).optional(),
    group: "services",
    description:
      "The database's password, which overrules the URL's. `deploy` moves the URL's password here.",
    setBy: "host",
    position: 6,
    threat:
      "This member does not write the SQL mirror, and another member does. A wrong password raises `PartAway`, but a missing one is only logged, because holders lack it.",
  },
  IPFS_API_URL: {
    schema: url("an http URL without a path", readOriginWithLogin).optional(),
    group: "services",
    description:
      "The RPC API of a Kubo node, such as `http://127.0.0.1:5001`, which stores this member's [files](docs/optional/jobs.md#files). If Kubo has a `basic:` secret in `API.Authorizations`, add `user:password@` to the URL. `deploy` refuses that, because the URL would be public.",
    whenUnset: "none, so files are kept on the node's disk",
    setBy: "operator",
    threat: "Read or lose files. It could not change files without being detected.",
  },
  DOCKER_SOCKET: {
    schema: text("a path, such as /var/run/docker.sock", (value) => value).optional(),
    group: "services",
    description:
      "Docker's socket, which [deployments](docs/optional/containers.md) need. It gives the node [root access to its machine](docs/optional/containers.md#security).",
    whenUnset: "none, so the node runs no containers",
    setBy: "operator",
    threat: threats.otherPrograms,
  },
  CAPACITY: {
    schema: oneOf(["open", "sealed"]).default("open"),
    group: "services",
    description: "With `sealed`, only members can see this member's capacity for deployments.",
    setBy: "operator",
    threat: "Read the member's free capacity.",
  },
  CAPACITY_MEMORY_MB: {
    schema: wholeNumber(6, 16_777_216).optional(),
    group: "services",
    description:
      "How much memory this member offers to deployments. It cannot exceed the machine's memory.",
    whenUnset: "80 % of the machine's memory",
    setBy: "operator",
    threat: threats.otherPrograms,
  },
  REPUTATION_BOOK: {
    schema: text("an address, 0x and 40 hex digits", readAddress).optional(),
    group: "services",
    description:
      "The address of a contract to which the workers' [reputations](docs/optional/jobs.md#reputations-on-another-chain) are written.",
    setBy: "operator",
    threat: threats.wrongReputationBook,
  },
  REPUTATION_RPC_URLS: {
    schema: rpcUrls.optional(),
    group: "services",
    description:
      "The RPC endpoints of that contract's chain, in the format of `RPC_URLS`. Add their API keys at the end of `RPC_KEYS`.",
    whenUnset: "the cluster's chain",
    setBy: "operator",
    threat: threats.wrongReputationBook,
  },
  ROOT_PASSWORD: {
    schema: secret("the output of `dstack-cluster password`, or none", readRootPassword).optional(),
    group: "clients",
    description:
      "The password of the store's [user `root`](docs/build/users.md#passwords), as a hash. With `none`, that user has no password. Either enables authentication from the first call.",
    whenUnset: "authentication is off until you enable it",
    setBy: "operator",
    threat: threats.rootAccess,
  },
  SNAPSHOT_EVERY: {
    schema: wholeNumber(100, 10_000_000).default(20_000),
    group: "disk",
    description:
      "The number of log entries between [snapshots](docs/operate/capacity.md#the-store-on-disk). If a snapshot would write at least 4 MiB, it is postponed while the log is smaller than that snapshot, for up to five times as many entries.",
    setBy: "operator",
    threat: threats.lostWrites,
  },
  STORE_MEMORY_QUOTA: {
    schema: size(mebibyte).optional(),
    group: "disk",
    description: "The maximum memory for [the store](docs/operate/capacity.md#quotas).",
    whenUnset: "the highest safe value for the container's memory limit",
    setBy: "operator",
    threat: threats.refusedWrites,
  },
  STORE_DISK_QUOTA: {
    schema: size(mebibyte).optional(),
    group: "disk",
    description: "The maximum total size of the live values that are kept in files.",
    whenUnset: "a quarter of the file system that holds `DATA_DIR`",
    setBy: "operator",
    threat: threats.refusedWrites,
  },
  STORE_ANONYMOUS_QUOTA: {
    schema: size(mebibyte).optional(),
    group: "disk",
    description:
      "The part of the memory quota that [callers without a login](docs/operate/capacity.md#shares) can fill with rows, timers and effects.",
    whenUnset: "a sixth of the memory quota",
    setBy: "operator",
    threat: threats.refusedWrites,
  },
  BACKUP_RECIPIENTS: {
    schema: secret(
      "public keys of age, such as age1…, separated by commas",
      readRecipients,
    ).default([]),
    group: "backups",
    description:
      "The public keys, as `age-keygen` prints them, to which a member encrypts backups. Separate them with commas or line breaks. Members run no plugins of age, so a hardware token needs a recipient of the form `age1tag1…`. The key file of any one recipient decrypts a backup.",
    whenUnset: "none, so a member in a real enclave refuses backups",
    setBy: "operator",
    threat: "Decrypt backups, which contain all data except private state.",
  },
  PRIVATE_BACKUP_RECIPIENTS: {
    schema: secret(
      "the recipients of other clusters, such as age1…, separated by commas",
      readRecipients,
    ).default([]),
    group: "backups",
    description:
      "The recipients of [standby clusters](docs/operate/migrate.md#name-a-standby) that may restore this cluster's private state.",
    setBy: "operator",
    threat: "Decrypt the private state in backups.",
  },
  PRIVATE_BACKUP_SIGNERS: {
    schema: secret(
      "the signers of other clusters, 64 hex digits each, separated by commas",
      readSigners,
    ).default([]),
    group: "backups",
    description: "The signers of other clusters whose private state this cluster may restore.",
    setBy: "operator",
    threat: "Forge private state for a restore.",
  },
  BACKUP_S3_URL: {
    schema: url(
      "s3://BUCKET or s3://BUCKET/PREFIX; a bucket has 3 to 63 lower-case letters, digits, dots and hyphens, and a prefix may also have capitals and underscores",
      readS3Location,
    ).optional(),
    group: "backups",
    description:
      "Where the members write [scheduled backups](docs/operate/backup.md#schedule-backups). It requires `BACKUP_RECIPIENTS` and `BACKUP_S3_ENDPOINT`.",
    setBy: "operator",
    threat: threats.lostBackups,
  },
  BACKUP_S3_ENDPOINT: {
    schema: url(
      "an http URL without a path: the bucket belongs in BACKUP_S3_URL, and stores below a path are not supported",
      readHttpOrigin,
    ).optional(),
    group: "backups",
    description: "The URL of the S3 server, such as `https://s3.eu-central-1.amazonaws.com`.",
    setBy: "operator",
    threat: threats.lostBackups,
  },
  BACKUP_S3_REGION: {
    schema: text("a region, such as eu-central-1", (value) =>
      /^[\w-]{1,64}$/.test(value) ? value : undefined,
    ).default("us-east-1"),
    group: "backups",
    description: "The region for which requests are signed.",
    setBy: "operator",
    threat: threats.lostBackups,
  },
  BACKUP_S3_STYLE: {
    schema: oneOf(["path", "virtual"]).default("path"),
    group: "backups",
    description:
      "Whether the bucket's name is part of each request's path, or of its host name (`virtual`).",
    setBy: "operator",
    threat: threats.lostBackups,
  },
  BACKUP_S3_CREDENTIALS: {
    schema: secret("ACCESS_KEY_ID:SECRET_ACCESS_KEY", readS3Credentials).optional(),
    group: "backups",
    description: "The access key's id, a colon, and the secret key.",
    whenUnset: "none, so this member writes no scheduled backups",
    setBy: "host",
    position: 8,
    threat:
      "This member's scheduled backups fail, and another member writes them. The host cannot read a backup, or change the endpoint or the bucket's name. But if accounts at your provider can have buckets of the same name, it can send backups to its own account, where they count as stored. So check now and then that your bucket has the backup that `/status` names.",
  },
  BACKUP_SCHEDULE: {
    schema: text(calendarExpected.replace(/^expected /, ""), readSchedule).default("0 3 * * *"),
    group: "backups",
    description: "When backups are written, in UTC, such as `every 6 hours`.",
    setBy: "operator",
    threat: threats.lostBackups,
  },
  BACKUP_KEEP: {
    schema: wholeNumberOrForever(1, 100_000).default(14),
    group: "backups",
    description: "How many scheduled backups are kept.",
    setBy: "operator",
    threat: threats.lostBackups,
  },
  COLD_START: {
    schema: oneOf(["all", "majority"]).default("all"),
    group: "elections",
    description:
      "Whether a [cold start](docs/operate/recover.md#cold-starts) waits for `all` members that are not suspended, or continues with a `majority`. The latter may lose acknowledged writes.",
    setBy: "operator",
    threat: "Make the node start without members that it needs, and so lose writes.",
  },
  ACCEPT_DATA_LOSS: {
    schema: text(
      "the ids that /health reports, 16 hex digits each, separated by commas",
      readDamageIds,
    ).default([]),
    group: "elections",
    description:
      "Allows a cold start from [damaged disks](docs/operate/recover.md#disks-have-lost-data). Set it to the ids that `/health` shows. Later damage gets new ids.",
    setBy: "operator",
    threat: threats.lostWrites,
  },
  ALLOW_RESTORE: {
    schema: oneOf(["off", "on"]).default("off"),
    group: "elections",
    description:
      "With `on`, the user `root` may [restore a backup](docs/operate/migrate.md#restore-under-a-new-contract) while the cluster is empty. With simulated quotes it always may.",
    setBy: "operator",
    threat:
      "Let the user `root` fill an empty cluster with any rows, including those that contracts rely on.",
  },
  CHAIN_GRACE_MS: {
    schema: wholeNumber(chainGraceMsDefault, chainGraceMsMax).default(chainGraceMsDefault),
    group: "chain",
    description:
      "How long apps keep their access while the node cannot read the chain. A host can hide a revocation from its node for as long.",
    setBy: "operator",
    threat: threats.outdatedChain,
  },
  MAX_CHAIN_LAG_MS: {
    schema: wholeNumber(1_000, 86_400_000).optional(),
    group: "chain",
    description: "The node refuses writes if it has not read the chain for this long.",
    whenUnset: "no limit",
    setBy: "operator",
    threat: threats.outdatedChain,
  },
  CHAIN_POLL_MS: {
    schema: wholeNumber(50, 3_600_000).default(60_000),
    group: "chain",
    description:
      "How often the node reads the contract. While it expects a change, it reads up to twice a second.",
    setBy: "operator",
    threat: threats.badTiming,
  },
  QUOTE_AGE_MS_MAX: {
    schema: wholeNumber(10_000, 86_400_000).default(600_000),
    group: "attestation",
    description:
      "The maximum age of another member's quote. A quote refers to a block, and its age counts from when this node first knew of a later block.",
    setBy: "operator",
    threat: threats.weakAttestation,
  },
  DURABILITY: {
    schema: oneOf(["fsync", "none"]).default("fsync"),
    group: "disk",
    description:
      "Whether writes are synced to the disk. With `none`, writes survive a crash of the process, but not of the machine.",
    setBy: "operator",
    threat: threats.lostWrites,
  },
  LOG_LEVEL: {
    schema: text(logLevels.join(" or "), readLogLevel).default("info"),
    group: "disk",
    description:
      "How much the node logs. `debug` also logs calls, commands and requests to the chain, but never keys, values or users.",
    setBy: "host",
    position: 7,
    threat: "The log becomes silent or very large. It contains no secrets at any level.",
  },
  LOG_DIR: {
    schema: text("a directory's path", (value) => value).optional(),
    group: "disk",
    description:
      "A directory for a copy of the node's log output. Each node needs its own. When `node.log` reaches 10 MiB, it is renamed to `node.previous.log`. If the directory is not writable, the node logs a warning and continues.",
    whenUnset: "none, so the node logs only to standard output",
    setBy: "container",
    threat: threats.otherDirectory,
  },
  LOCAL_CLUSTER: {
    schema: text("options such as --data-dir /srv/cluster", (value) => value).optional(),
    group: "clients",
    description:
      "The option that selects this local cluster in the commands that the console prints. `start` and Compose set it.",
    whenUnset: "none, so those commands use the variables of a deployment",
    setBy: "container",
    threat: "Add its own words to the commands that users copy from the console.",
  },
} satisfies Record<string, Declaration>;

export const declarations: readonly NamedDeclaration[] = Object.entries(variables).map(
  ([name, declaration]) => ({ name, ...declaration }),
);
