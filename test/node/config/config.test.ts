import { Client } from "pg";
import { expect, test } from "vitest";
import { readConfig } from "../../../node/src/config/config.ts";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { createAuthority } from "../../support/authority.ts";
import { configProblems, parseTestConfig, requiredVariables } from "./support.ts";

test("only the required variables are needed, and the others have defaults", () => {
  expect(parseTestConfig({})).toEqual({
    rpcUrls: ["http://127.0.0.1:8545"],
    rpcQuorum: 1,
    contractAddress: "0x5fbdb2315678afecb367f032d93f642f64180aa3",
    dstackEndpoint: undefined,
    walletSecret: undefined,
    endpoint: "http://127.0.0.1:8081",
    tls: { kind: "off" },
    peerEndpoint: "127.0.0.1:8181",
    httpHost: "0.0.0.0",
    httpPort: 8_080,
    publicRoutes: [],
    sites: [],
    publicPort: 8_079,
    peerHost: "0.0.0.0",
    peerPort: 9_090,
    dataDir: "data",
    attestationRoot: undefined,
    pccsUrl: "https://pccs.phala.network",
    pccsCertificate: null,
    osMeasurements: undefined,
    refusesAppOsMismatch: true,
    reattestEveryMs: 300_000,
    collateralGraceMs: 259_200_000,
    tcbGraceMs: 1_296_000_000,
    tcbStatusesAllowed: ["UpToDate", "SWHardeningNeeded"],
    tokenId: null,
    heartbeatMs: 100,
    suspectAfterMs: 1_000,
    voteFallbackMs: 2_000,
    chainWaitMs: 500,
    callMsMax: 5_000,
    confirmations: 1,
    rootPassword: null,
    services: [],
    servicesOn: null,
    servicesOff: [],
    etcdVersion: "3.7.1",
    trustedProxies: [],
    proxyProtocolFrom: [],
    healthFile: null,
    hasSnakeCase: false,
    databaseUrl: null,
    sharedPorts: [],
    sharedPortsNetwork: "127.77.0",
    sharedPortsFile: null,
    frontPorts: null,
    ipfsApiUrl: null,
    dockerSocket: null,
    capacity: "open",
    capacityMemoryMb: null,
    reputationBook: null,
    clientAuthorities: [],
    corsOrigins: [],
    rateLimit: null,
    transactionGweiMax: 100_000_000,
    checkpointEvery: 1_000,
    checkpointMs: 5_000,
    anchorEveryMs: null,
    appAnchorsPerDay: 1_000,
    removeAfterMs: null,
    snapshotEvery: 20_000,
    storeMemoryQuotaBytes: null,
    storeDiskQuotaBytes: null,
    storeAnonymousQuotaBytes: null,
    backupRecipients: [],
    backupSchedule: null,
    coldStart: "all",
    acceptedDamageIds: [],
    allowsRestore: false,
    privateBackupRecipients: [],
    privateBackupSigners: [],
    chainGraceMs: 3_600_000,
    maxChainLagMs: null,
    chainPollMs: 60_000,
    quoteAgeMsMax: 600_000,
    durability: "fsync",
    logLevel: "info",
    logDir: null,
  });
});

test("every variable is read into its config field", () => {
  const config = parseTestConfig({
    RPC_URLS: "https://a:1, https://b/{key}/x,http://c?k={key}&l",
    RPC_KEYS: "b-1, c_2",
    RPC_PLAINTEXT: "allowed",
    RPC_QUORUM: "3",
    DSTACK_SIMULATOR_ENDPOINT: "/var/run/dstack.sock",
    WALLET_SECRET: "/keys/wallet",
    ENDPOINT: "https://node.example",
    TLS: "attested",
    HTTP_HOST: "127.0.0.1",
    HTTP_PORT: "8081",
    PEER_HOST: "::1",
    PEER_PORT: "9001",
    DATA_DIR: "/data",
    ATTESTATION_ROOT: "/root.pem",
    PCCS_URL: "https://pccs.example/",
    TCB_POLICY: "UpToDate, OutOfDate",
    TOKEN_ID: "7",
    CALL_MS_MAX: "900",
    CONFIRMATIONS: "12",
    CHECKPOINT_EVERY: "50",
    CHECKPOINT_MS: "200",
    ANCHOR_EVERY_MS: "60000",
    REMOVE_AFTER_MS: "2592000000",
    IPFS_API_URL: "http://ann:secret@my_kubo:5001/",
    COLD_START: "majority",
    MAX_CHAIN_LAG_MS: "60000",
    DURABILITY: "none",
    LOG_LEVEL: "debug",
  });
  expect(config).toMatchObject({
    rpcUrls: ["https://a:1", "https://b/b-1/x", "http://c?k=c_2&l"],
    rpcQuorum: 3,
    dstackEndpoint: "/var/run/dstack.sock",
    walletSecret: "/keys/wallet",
    endpoint: "https://node.example",
    tls: { kind: "attested" },
    httpHost: "127.0.0.1",
    httpPort: 8_081,
    peerHost: "::1",
    peerPort: 9_001,
    dataDir: "/data",
    attestationRoot: "/root.pem",
    pccsUrl: "https://pccs.example/",
    tcbStatusesAllowed: ["UpToDate", "OutOfDate"],
    tokenId: 7n,
    callMsMax: 900,
    confirmations: 12,
    checkpointEvery: 50,
    checkpointMs: 200,
    anchorEveryMs: 60_000,
    removeAfterMs: 2_592_000_000,
    ipfsApiUrl: "http://ann:secret@my_kubo:5001",
    coldStart: "majority",
    maxChainLagMs: 60_000,
    durability: "none",
    logLevel: "debug",
  });
});

test("RPC_QUORUM defaults to a majority of the RPC endpoints", () => {
  expect(parseTestConfig({ RPC_URLS: "https://a,https://b,https://c" }).rpcQuorum).toBe(2);
});

test("all problems are reported together, each with what was wrong and what was expected", () => {
  const environment = {
    RPC_URLS: undefined,
    HTTP_PORT: "80a",
    HEARTBEAT_MS: "400",
    SUSPECT_AFTER_MS: "1000",
    HEARTBEAT_MSS: "50",
  };
  expect(configProblems(environment)).toEqual([
    "RPC_URLS: not set; expected one or more http URLs, separated by commas",
    'HTTP_PORT: expected a whole number from 1 to 65535, got "80a"',
    "SUSPECT_AFTER_MS: expected at least three times HEARTBEAT_MS, 1200, got 1000",
    "HEARTBEAT_MSS: unknown variable; did you mean HEARTBEAT_MS?",
  ]);
});

test.each([
  ["CONTRACT_ADDRESS", "0x123", "an address, 0x and 40 hex digits"],
  ["PEER_ENDPOINT", "http://a:1", "host:port, such as 10.0.0.1:9090"],
  ["PEER_ENDPOINT", "a:65536", "host:port, such as 10.0.0.1:9090"],
  ["HTTP_HOST", "a b", "a host name or an address to listen on"],
  ["HTTP_PORT", "0", "a whole number from 1 to 65535"],
  ["HTTP_PORT", "-1", "a whole number from 1 to 65535"],
  ["HEARTBEAT_MS", "1e2", "a whole number from 10 to 60000"],
  ["TOKEN_ID", "-7", "a token's id, a whole number"],
  ["CONFIRMATIONS", "0", "a whole number from 1 to 1000"],
  ["CHECKPOINT_EVERY", "0", "a whole number from 1 to 1000000"],
  ["CHECKPOINT_MS", "99", "a whole number from 100 to 3600000"],
  ["ANCHOR_EVERY_MS", "999", "a whole number from 1000 to 2592000000"],
  ["ANCHOR_EVERY_MS", "never", "a whole number from 1000 to 2592000000"],
  ["REMOVE_AFTER_MS", "9999", "a whole number from 10000 to 2592000000"],
  ["REMOVE_AFTER_MS", "2592000001", "a whole number from 10000 to 2592000000"],
  ["COLD_START", "some", "all or majority"],
  [
    "ACCEPT_DATA_LOSS",
    "true",
    "the ids that /health reports, 16 hex digits each, separated by commas",
  ],
  ["TLS", "on", "off or attested"],
  ["DURABILITY", "FSYNC", "fsync or none"],
  ["LOG_LEVEL", "loud", "debug or info or warn or error or silent"],
])("%s=%s is refused", (name, value, expected) => {
  expect(configProblems({ [name]: value })).toEqual([
    `${name}: expected ${expected}, got ${JSON.stringify(value)}`,
  ]);
});

test("TCB_POLICY accepts Intel's statuses except Revoked", () => {
  expect(configProblems({ TCB_POLICY: "UpToDate,Revoked" })[0]).toMatch(
    /^TCB_POLICY: expected some/,
  );
});

test("SITES are stored as browsers send them, however they are typed", () => {
  const SITES = " HTTPS://App.Example/ ,https://app.example:443, http://localhost:3000/,";
  expect(parseTestConfig({ SITES }).sites).toEqual([
    "https://app.example",
    "http://localhost:3000",
  ]);
});

test.each([
  "app.example",
  "*",
  "https://*.example",
  "https://a.example/notes",
  "http://a.example",
  "http://127.0.0.1.example",
  "https://a.example https://b.example",
  "null",
])("SITES=%s is refused", (SITES) =>
  expect(configProblems({ SITES })[0]).toMatch(/^SITES: expected origins without a path/),
);

test("CORS_ORIGINS accepts only origins in the form that browsers send", () => {
  const origins = ["https://app.example", "http://localhost:3000"];
  const read = readConfig({ ...requiredVariables, CORS_ORIGINS: origins.join(", ") });
  expect(read).toMatchObject({ config: { corsOrigins: origins } });
  for (const wrong of ["*", "null", "https://app.example/", "app.example", "https://a.example,"]) {
    expect(configProblems({ CORS_ORIGINS: wrong })[0]).toMatch(
      /^CORS_ORIGINS: expected origins such as/,
    );
  }
});

test.each([
  ["RPC_KEYS", "hunter2,hunter2/.."],
  ["ENDPOINT", "http://user:hunter2@node"],
  ["ENDPOINT", "http://node/hunter2"],
  ["PCCS_URL", "user:hunter2@pccs"],
  ["ROOT_PASSWORD", "hunter2"],
  ["DATABASE_URL", "mysql://user:hunter2@host/jobs"],
  ["DATABASE_URL", "postgres://user:hunter2%@host/jobs"],
  ["DATABASE_URL", "postgres://user:hunter2@host"],
  ["IPFS_API_URL", "ftp://user:hunter2@kubo:5001"],
  ["IPFS_API_URL", "http://kubo:5001/hunter2"],
  ["DSTACK_SIMULATOR_ENDPOINT", "ws://user:hunter2@agent"],
])("the error message for an invalid %s does not repeat its value", (name, value) => {
  const problems = configProblems({ [name]: value });
  expect(problems).toHaveLength(1);
  expect(problems[0]).toMatch(new RegExp(`^${name}: expected .*its value is not shown$`));
  expect(problems.join()).not.toContain("hunter2");
});

test("an RPC quorum larger than the number of endpoints is refused", () => {
  expect(configProblems({ RPC_URLS: "https://a,https://b", RPC_QUORUM: "3" })).toEqual([
    "RPC_QUORUM: expected at most the number of RPC_URLS, 2, got 3",
  ]);
});

const files = { TLS_CERT: "/cert.pem", TLS_KEY: "/key.pem" };
const secure = { ENDPOINT: "https://node.example" };

test("TLS_CERT and TLS_KEY configure a certificate from files", () => {
  const kind = { kind: "files", certificate: "/cert.pem", key: "/key.pem" };
  expect(parseTestConfig({ ...secure, ...files }).tls).toEqual(kind);
});

test("an https endpoint is allowed with TLS=off, for a proxy that terminates TLS", () => {
  expect(parseTestConfig({ ...secure, TLS: "off" }).tls).toEqual({ kind: "off" });
});

test.each<readonly [Readonly<Record<string, string>>, string]>([
  [
    { ...secure, TLS_CERT: "/cert.pem" },
    "TLS_KEY: not set; expected a file's path, as TLS_CERT is set",
  ],
  [
    { ...secure, TLS_KEY: "/key.pem" },
    "TLS_CERT: not set; expected a file's path, as TLS_KEY is set",
  ],
  [
    { ...secure, ...files, TLS: "attested" },
    "TLS: expected to be unset when TLS_CERT and TLS_KEY are set, got attested",
  ],
  [
    { TLS: "attested" },
    "ENDPOINT: expected an https URL, as TLS=attested enables TLS on this node",
  ],
  [
    { CLIENT_CA: intelRoot },
    "CLIENT_CA: expected TLS=attested or TLS_CERT to be set as well, because client certificates need TLS",
  ],
  [files, "ENDPOINT: expected an https URL, as TLS_CERT enables TLS on this node"],
])("conflicting TLS variables are refused: %j", (environment, problem) => {
  expect(configProblems(environment)).toEqual([problem]);
});

test("an error in the chain's variables does not hide an error in the TLS variables", () => {
  const names = configProblems({ RPC_QUORUM: "none", TLS_CERT: "/cert.pem" }).map(
    (problem) => problem.split(":")[0],
  );
  expect(names).toEqual(["RPC_QUORUM", "TLS_KEY"]);
});

test("a long value is truncated in the error message", () => {
  expect(configProblems({ HTTP_PORT: "9".repeat(5_000) })[0]?.length).toBeLessThan(150);
});

test("an empty variable counts as unset", () => {
  expect(parseTestConfig({ HTTP_PORT: "", PCCS_URL: "", REMOVE_AFTER_MS: "" })).toEqual(
    parseTestConfig({}),
  );
  expect(configProblems({ ENDPOINT: "" })[0]).toMatch(/^ENDPOINT: not set; expected an http URL/);
});

test.each([
  ["RPC_URL", "RPC_URLS"],
  ["CONTRACT_ADRESS", "CONTRACT_ADDRESS"],
  ["http_port", "HTTP_PORT"],
  ["DATADIR", "DATA_DIR"],
  ["CLIENT_ID", "CLIENT_CA"],
  ["DATABASE_URI", "DATABASE_URL"],
  ["SERVICE", "SERVICES"],
  ["PCCS_PORT", "PEER_PORT"],
  ["SNAPSHOT_DIR", "SNAPSHOT_EVERY"],
  ["SUSPECT_MS", "SUSPECT_AFTER_MS"],
  ["CHECKPOINT_INTERVAL", "CHECKPOINT_EVERY"],
  ["SITE", "SITES"],
  ["ANCHOR_INTERVAL_MS", "ANCHOR_EVERY_MS"],
  ["REMOVE_SILENT_MS", "REMOVE_AFTER_MS"],
])(
  "%s may belong to another program, so the node starts and suggests %s in a warning",
  (name, suggestion) => {
    const warnings = [`${name}: unknown variable; did you mean ${suggestion}?`];
    expect(readConfig({ ...requiredVariables, [name]: "1" })).toMatchObject({ ok: true, warnings });
    // One that is missing may be the one that was mistyped.
    expect(configProblems({ ENDPOINT: undefined, [name]: "1" })).toEqual(
      expect.arrayContaining(warnings),
    );
  },
);

test.each([
  ["SUSPECT_AFTER_S", "SUSPECT_AFTER_MS"],
  ["PCCS_URI", "PCCS_URL"],
])("the unknown variable %s is refused, and %s is suggested", (name, suggested) => {
  expect(configProblems({ [name]: "1" })).toEqual([
    `${name}: unknown variable; did you mean ${suggested}?`,
  ]);
});

test("unrelated variables are ignored", () => {
  const others = {
    PATH: "/bin",
    HOME: "/root",
    HOSTNAME: "x",
    HTTP_PROXY: "http://p",
    NODE_ENV: "production",
    NODE_OPTIONS: "",
    npm_config_loglevel: "warn",
    TERM: "xterm",
    TZ: "UTC",
    VITEST: "true",
    TMP: "/tmp",
    LANG: "C",
    XDG_DATA_DIRS: "/usr/share",
  };
  expect(parseTestConfig(others)).toEqual(parseTestConfig({}));
  expect(readConfig({ ...requiredVariables, ...others })).toMatchObject({ warnings: [] });
});

test("DATABASE_PASSWORD is added to the database URL, whatever characters it contains", () => {
  const DATABASE_URL = "postgres://jobs@host/jobs?sslmode=verify-full";
  const { databaseUrl } = parseTestConfig({ DATABASE_URL, DATABASE_PASSWORD: "a&host=b%20 +/@" });
  expect(new Client({ connectionString: databaseUrl ?? "" })).toMatchObject({
    user: "jobs",
    password: "a&host=b%20 +/@",
    host: "host",
    database: "jobs",
  });
  expect(parseTestConfig({ DATABASE_URL }).databaseUrl).toBe(DATABASE_URL);
  expect(parseTestConfig({ DATABASE_PASSWORD: "hunter2" }).databaseUrl).toBe(null);
});

test("REPUTATION_BOOK is an address on the cluster's chain or on another chain", () => {
  const REPUTATION_BOOK = `0x${"aB".repeat(20)}`;
  const address = REPUTATION_BOOK.toLowerCase();
  expect(parseTestConfig({ REPUTATION_BOOK }).reputationBook).toEqual({
    address,
    rpcUrls: undefined,
  });
  const RPC_URLS = "https://a/{key}";
  const REPUTATION_RPC_URLS = "https://b/{key},https://c";
  const { rpcUrls, reputationBook } = parseTestConfig({
    REPUTATION_BOOK,
    RPC_URLS,
    REPUTATION_RPC_URLS,
    RPC_KEYS: "first,second",
  });
  expect(rpcUrls).toEqual(["https://a/first"]);
  expect(reputationBook).toEqual({ address, rpcUrls: ["https://b/second", "https://c"] });
  expect(configProblems({ REPUTATION_RPC_URLS: "http://b.example/{key}" })).toEqual([
    "RPC_KEYS: expected one for each {key} in RPC_URLS and REPUTATION_RPC_URLS, 1, got 0",
    "REPUTATION_RPC_URLS: expected REPUTATION_BOOK to be set as well, to the contract's address",
    "REPUTATION_RPC_URLS: entry 1 is plain http to another machine; expected https, or RPC_PLAINTEXT=allowed",
  ]);
});

test("ROOT_PASSWORD accepts a hash or none, but never a plaintext password", () => {
  const readRootPassword = (ROOT_PASSWORD: string) =>
    readConfig({ ...requiredVariables, ROOT_PASSWORD });
  const hash = `scrypt:${"ab".repeat(16)}:${"cd".repeat(32)}`;
  expect(readRootPassword(hash)).toMatchObject({ config: { rootPassword: hash } });
  expect(readRootPassword("none")).toMatchObject({ config: { rootPassword: "" } });
  expect(readRootPassword("hunter2")).toMatchObject({
    problems: [expect.stringContaining("ROOT_PASSWORD")],
  });
});

test("PCCS_CERTIFICATE accepts any certificate, even one that is not a CA", async () => {
  const { certificate } = await createTlsIdentity("pccs.example");
  const read = (PCCS_CERTIFICATE: string) => readConfig({ ...requiredVariables, PCCS_CERTIFICATE });
  expect(read(certificate)).toMatchObject({ ok: true, config: { pccsCertificate: certificate } });
  const problems = [expect.stringMatching(/^PCCS_CERTIFICATE: expected a certificate/)];
  expect(read("pccs.pem")).toMatchObject({ ok: false, problems });
});

test("CLIENT_CA accepts several authorities, but no client's certificate among them", async () => {
  const readClientCa = (CLIENT_CA: string) =>
    readConfig({ ...requiredVariables, ...secure, TLS: "attested", CLIENT_CA });
  const authority = await createAuthority();
  const clientAuthorities = [intelRoot, `${authority.certificate}\n`];
  const contents = clientAuthorities.map((pem) => pem.replace(/-.*-|\n/g, ""));
  const bundle = clientAuthorities.map((pem) => `subject=…\n${pem}`).join("");
  for (const value of [bundle, bundle.replaceAll("\n", "\\n"), contents.join(", ")]) {
    expect(readClientCa(value)).toMatchObject({ ok: true, config: { clientAuthorities } });
  }
  const { cert } = await authority.issue({ subject: "CN=ada" });
  expect(readClientCa(`${intelRoot}${cert}`)).toMatchObject({ ok: false });
});

test("CLIENT_CA accepts a certificate as PEM or as bare base64", () => {
  const readClientCa = (CLIENT_CA: string) =>
    readConfig({ ...requiredVariables, ...secure, TLS: "attested", CLIENT_CA });
  const [, base64 = ""] = /-----\n([^-]*)/.exec(intelRoot) ?? [];
  const expected = { ok: true, config: { clientAuthorities: [intelRoot] } };
  expect(readClientCa(intelRoot)).toMatchObject(expected);
  expect(readClientCa(base64.replaceAll("\n", ""))).toMatchObject(expected);
  const problems = [expect.stringMatching(/^CLIENT_CA: expected a CA certificate/)];
  for (const other of [
    "ca.pem",
    "MIIB",
    `${base64},MIIB`,
    `${intelRoot}${intelRoot.slice(0, 99)}`,
  ]) {
    expect(readClientCa(other)).toMatchObject({ ok: false, problems });
  }
});
