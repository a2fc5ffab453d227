/** Any environment leads to a configuration within its ranges, or to an error that names the variable. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Config, type ReadConfigResult, readConfig } from "../../../node/src/config/config.ts";
import { runs } from "../support/runs.ts";

const secret = "hunter2";
const minimalEnvironment = {
  RPC_URLS: `http://user:${secret}@127.0.0.1:8545/${secret}`,
  CONTRACT_ADDRESS: "0x5FbDB2315678afecb367f032d93F642f64180aa3",
  ENDPOINT: "http://127.0.0.1:8081",
  PEER_ENDPOINT: "127.0.0.1:8181",
};

/** The field of each variable, and its range. */
const ranges = {
  RPC_QUORUM: ["rpcQuorum", 1, 100],
  HTTP_PORT: ["httpPort", 1, 65_535],
  PEER_PORT: ["peerPort", 1, 65_535],
  REATTEST_EVERY_MS: ["reattestEveryMs", 1_000, 86_400_000],
  TCB_GRACE_MS: ["tcbGraceMs", 0, 7_776_000_000],
  COLLATERAL_GRACE_MS: ["collateralGraceMs", 0, 2_592_000_000],
  HEARTBEAT_MS: ["heartbeatMs", 10, 60_000],
  SUSPECT_AFTER_MS: ["suspectAfterMs", 30, 600_000],
  VOTE_FALLBACK_MS: ["voteFallbackMs", 100, 600_000],
  CALL_MS_MAX: ["callMsMax", 100, 600_000],
  CONFIRMATIONS: ["confirmations", 1, 1_000],
  TRANSACTION_GWEI_MAX: ["transactionGweiMax", 1_000, 1_000_000_000_000],
  CHECKPOINT_EVERY: ["checkpointEvery", 1, 1_000_000],
  CHECKPOINT_MS: ["checkpointMs", 100, 3_600_000],
  ANCHOR_EVERY_MS: ["anchorEveryMs", 1_000, 2_592_000_000],
  APP_ANCHORS_PER_DAY: ["appAnchorsPerDay", 0, 1_000_000],
  REMOVE_AFTER_MS: ["removeAfterMs", 10_000, 2_592_000_000],
  SNAPSHOT_EVERY: ["snapshotEvery", 100, 10_000_000],
  CHAIN_GRACE_MS: ["chainGraceMs", 3_600_000, 2_592_000_000],
  MAX_CHAIN_LAG_MS: ["maxChainLagMs", 1_000, 86_400_000],
  CHAIN_POLL_MS: ["chainPollMs", 50, 3_600_000],
  QUOTE_AGE_MS_MAX: ["quoteAgeMsMax", 10_000, 86_400_000],
} as const satisfies Record<string, readonly [keyof Config, number, number]>;

const unusualTexts = fc.oneof(
  fc.constantFrom(
    ...["", " ", "0", "-1", "+5", "1.5", "1e3", "0x10", "١", "9".repeat(30), "NaN", "null", "true"],
    ...["http://", "http:x", "//a", "ftp://a/", "http://a:99999", "http://a b", "https://[::1"],
    ...["0x", `0x${"0".repeat(40)}`, `0X${"0".repeat(40)}`, "a:0", "a:65536", "[::1]:80", ":80"],
    ...["UpToDate,Revoked", "UpToDate,,", "all ", "ALL", "\u0000", "\ud800", "__proto__", "{}"],
  ),
  fc.string({ unit: "binary", maxLength: 40 }),
  fc.string({ minLength: 1_000, maxLength: 3_000 }),
);
const inRange = ([, min, max]: readonly [string, number, number]) =>
  fc.oneof(fc.integer({ min, max }), fc.constantFrom(min, max)).map(String);
const nearRange = ([, min, max]: readonly [string, number, number]) =>
  fc.constantFrom(min - 1, max + 1, -max, min + 0.5, max * 1_000).map(String);

const withSecret = fc.constantFrom(
  ...[
    `http://u:${secret}@h`,
    `https://h/${secret}`,
    `http://u:${secret}@h:99999`,
    `ftp://${secret}`,
  ],
  ...[`http://a,http://a?${secret}`, `http://h/${secret},`, `${secret}`, `http://${secret}@ h/`],
  ...[`https://a/{key}/${secret}`, `https://a/{key},https://b?k={key}`, `https://{key}/${secret}`],
);
const texts: Readonly<Record<string, fc.Arbitrary<string>>> = {
  RPC_URLS: withSecret,
  REPUTATION_RPC_URLS: withSecret,
  REPUTATION_BOOK: fc.constant(`0x${"aB".repeat(20)}`),
  RPC_KEYS: fc.constantFrom(secret, `${secret},${secret}`, `${secret}/..`, ` ${secret}, `),
  RPC_PLAINTEXT: fc.constantFrom("allowed", "refused"),
  PCCS_URL: withSecret,
  DATABASE_PASSWORD: fc.constant(secret),
  DATABASE_URL: fc.constantFrom(
    ...[`postgres://u:${secret}@h/d`, `postgres://u:${secret}%@h/d`, `http://u:${secret}@h/d`],
  ),
  IPFS_API_URL: withSecret,
  ENDPOINT: withSecret,
  DOCKER_SOCKET: fc.constant("/run/docker.sock"),
  DSTACK_SIMULATOR_ENDPOINT: fc.oneof(withSecret, fc.constant("/run/a.sock")),
  CONTRACT_ADDRESS: fc.constant(`0x${"aB".repeat(20)}`),
  PEER_ENDPOINT: fc.constantFrom(
    ...["a:1", "[::1]:65535", "node-1.example:9090"],
    ...["{instanceId}.{gatewayDomain}:1", "{appId}:1", "{}:1", "{instanceId", "{a}{b}"],
  ),
  GATEWAY_DOMAIN: fc.constantFrom("gw.example", "{gatewayDomain}", "$&"),
  HTTP_HOST: fc.constantFrom("::", "localhost"),
  TCB_POLICY: fc.constantFrom("UpToDate", "UpToDate, OutOfDate"),
  TOKEN_ID: fc.bigInt({ min: 0n, max: 2n ** 256n + 5n }).map(String),
  TLS: fc.constantFrom("off", "attested"),
  TLS_CERT: fc.constant("/cert.pem"),
  TLS_KEY: fc.constant("/key.pem"),
  CLIENT_CA: fc.constant("MIIB"),
  PCCS_CERTIFICATE: fc.constant("MIIB"),
  COLD_START: fc.constantFrom("all", "majority"),
  REPORTED_ETCD_VERSION: fc.constantFrom("3.7.1", "3.5.24"),
  ALLOW_RESTORE: fc.constantFrom("off", "on"),
  ACCEPT_DATA_LOSS: fc.constantFrom("0123456789abcdef", "0123456789abcdef, fedcba9876543210"),
  DURABILITY: fc.constantFrom("fsync", "none"),
  LOG_LEVEL: fc.constantFrom("debug", "silent"),
};

const numeric = Object.entries(ranges);
const variables = fc.oneof(
  ...numeric.map(([name, range]) =>
    fc.tuple(fc.constant(name), fc.oneof(inRange(range), nearRange(range), unusualTexts)),
  ),
  ...Object.entries(texts).map(([name, value]) =>
    fc.tuple(fc.constant(name), isSecret(name) ? value : fc.oneof(value, unusualTexts)),
  ),
  // Mistyped, foreign and hostile names.
  fc.tuple(
    fc.oneof(
      fc.constantFrom("RPC_URL", "HEARTBEAT", "heartbeat_ms", "SNAPSHOT_EVER", "__proto__", "PATH"),
      fc.constantFrom("constructor", "CHECKPOINT_", "QUOTE_X", ""),
      fc.string({ maxLength: 20 }),
      fc.string({ minLength: 5_000, maxLength: 20_000 }),
    ),
    unusualTexts,
  ),
);
const environments = fc
  .tuple(fc.constantFrom({}, minimalEnvironment), fc.array(variables, { maxLength: 8 }))
  .map(([base, overrides]) => Object.fromEntries([...Object.entries(base), ...overrides]));

function isSecret(name: string): boolean {
  return [
    ...["RPC_URLS", "RPC_KEYS", "PCCS_URL", "ENDPOINT", "DSTACK_SIMULATOR_ENDPOINT"],
    ...["DATABASE_URL", "DATABASE_PASSWORD", "IPFS_API_URL", "REPUTATION_RPC_URLS"],
  ].includes(name);
}

test("any environment is parsed, or rejected with the names of its invalid variables", async () => {
  await fc.assert(
    fc.property(environments, (environment) => {
      const read = readConfig(environment);
      if (read.ok) expectInRange(read.config);
      else expectProblemsNameVariables(read, environment);
    }),
    runs(1_000),
  );
});

test("only the variable that is out of range is reported", async () => {
  const wrong = fc.oneof(
    ...numeric.map(([name, range]) => fc.tuple(fc.constant(name), nearRange(range))),
  );
  await fc.assert(
    fc.property(wrong, ([name, value]) => {
      const read = readConfig({ ...minimalEnvironment, [name]: value });
      expect(read).toMatchObject({ ok: false, problems: [expect.stringContaining(`${name}: `)] });
    }),
    runs(500),
  );
});

function expectInRange(config: Config): void {
  for (const [name, [key, min, max]] of numeric) {
    const value = config[key];
    if (value === null) continue;
    expect(Number.isInteger(value) && value >= min && value <= max, `${name}: ${value}`).toBe(true);
  }
  expect(config.rpcQuorum).toBeLessThanOrEqual(config.rpcUrls.length);
  expect(config.suspectAfterMs).toBeGreaterThanOrEqual(3 * config.heartbeatMs);
  expect(config.contractAddress).toMatch(/^0x[0-9a-f]{40}$/);
  expect(new URL(config.endpoint).origin).toBe(config.endpoint);
  if (config.tls.kind !== "off") expect(config.endpoint).toMatch(/^https:/);
  for (const url of [...config.rpcUrls, config.pccsUrl]) expect(() => new URL(url)).not.toThrow();
  if (config.tokenId !== null) expect(config.tokenId < 2n ** 256n).toBe(true);
}

function expectProblemsNameVariables(
  { problems }: Extract<ReadConfigResult, { ok: false }>,
  environment: Readonly<Record<string, string>>,
): void {
  expect(problems.length).toBeGreaterThan(0);
  const names = [
    ...Object.keys(environment),
    ...Object.keys(minimalEnvironment),
    "SUSPECT_AFTER_MS",
    "RPC_KEYS",
    "GATEWAY_DOMAIN",
    "TLS_CERT",
    "TLS_KEY",
  ];
  for (const problem of problems) {
    expect(
      names.some((name) => problem.startsWith(`${name}: `)),
      problem,
    ).toBe(true);
    expect(problem).not.toContain(secret);
  }
}
