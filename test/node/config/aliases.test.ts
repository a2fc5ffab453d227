import { expect, test } from "vitest";
import { otherSystemsVariableNames } from "../../../node/src/config/aliases.ts";
import { readConfig, variableNames } from "../../../node/src/config/config.ts";
import type { Environment } from "../../../node/src/config/values.ts";
import { availableNames, findSelectionProblem } from "../../../node/src/services/load.ts";

const required = {
  RPC_URLS: "https://a",
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  ENDPOINT: "https://b",
  PEER_ENDPOINT: "b:1",
};

function read(environment: Environment, args: readonly string[] = []) {
  const found = readConfig({ ...required, ...environment }, args);
  if (!found.ok) throw new Error(found.problems.join("\n"));
  return found;
}

test.each([
  [
    { RPC_URLS: "", BLOCKCHAIN_PROVIDER: "http://localhost:8545" },
    { rpcUrls: ["http://localhost:8545"] },
  ],
  [
    { P2P_PORT: "5000", MEMORY_MB: "2000" },
    { peerPort: 5_000, capacityMemoryMb: 2_000 },
  ],
  [
    { API_HOST: "127.0.0.1", API_PORT: "8000" },
    { httpHost: "127.0.0.1", httpPort: 8_000 },
  ],
  [{ API_PORT: "8000", HTTP_PORT: "81" }, { httpPort: 81 }],
  [{ API_PORT: "tcp://10.0.0.1:80" }, { httpPort: 8_080 }],
  [{ DATABASE_URL: "postgresql+asyncpg://u:p@db/x" }, { databaseUrl: "postgresql://u:p@db/x" }],
  [
    { DATABASE_URL: "postgresql+asyncpg://u:p@db/x?ssl=verify-full" },
    { databaseUrl: "postgresql://u:p@db/x?sslmode=verify-full" },
  ],
  [
    { CORS_ORIGINS: '["http://a:3000", "https://b"]' },
    { corsOrigins: ["http://a:3000", "https://b"] },
  ],
  [{ LOG_LEVEL: "WARNING" }, { logLevel: "warn" }],
])("the aliases in %j give the configuration %j", (environment, config) => {
  expect(read(environment).config).toMatchObject(config);
});

test.each(otherSystemsVariableNames)(
  "the ignored variable %s causes one warning, which does not repeat its value",
  (name) => {
    const { warnings } = read({ [name]: "top secret" });
    expect(warnings).toEqual([expect.stringMatching(`^${name}: ignored`)]);
    expect(warnings.join()).not.toContain("top secret");
  },
);

test.each([
  ["Canteen", "BLOCKCHAIN_PROVIDER CONTRACT_ADDRESS MEMORY_MB P2P_PORT WEB_PORT"],
  [
    "Lamda",
    "DATABASE_URL NATS_URL BSC_RPC_URL OPBNB_RPC_URL JOB_MANAGER_CONTRACT_ADDRESS NODE_REPUTATION_CONTRACT_ADDRESS ADMIN_WALLET_PRIVATE_KEY API_PORT ENVIRONMENT",
  ],
  ["Fog Compute", "API_HOST API_PORT DATABASE_URL BETANET_URL CORS_ORIGINS"],
  [
    "VeriFrame",
    "STARKNET_RPC_URL CONTRACT_ABI_PATH NETWORK ENABLE_EVENT_INDEXING START_BLOCK INDEXER_POLL_INTERVAL LOG_LEVEL LOG_DIR",
  ],
])("no variable of %s is silently ignored", (_, names) => {
  expect([...variableNames, ...otherSystemsVariableNames]).toEqual(
    expect.arrayContaining(names.split(" ")),
  );
});

const book = `0x${"7a".repeat(20)}`;
const lamda = { NODE_REPUTATION_CONTRACT_ADDRESS: book, OPBNB_RPC_URL: "https://c" };

test("Lamda's reputation contract and its chain are read as the reputation book", () => {
  expect(read(lamda)).toMatchObject({
    config: { reputationBook: { address: book, rpcUrls: ["https://c"] } },
    warnings: [
      "NODE_REPUTATION_CONTRACT_ADDRESS: read as REPUTATION_BOOK",
      "OPBNB_RPC_URL: read as REPUTATION_RPC_URLS",
    ],
  });
});

test.each([
  { OPBNB_RPC_URL: "" },
  { NODE_REPUTATION_CONTRACT_ADDRESS: "" },
  { NODE_REPUTATION_CONTRACT_ADDRESS: "0x..." },
  { OPBNB_RPC_URL: "wss://c" },
  { OPBNB_RPC_URL: "http://c" },
  { OPBNB_RPC_URL: "https://c/{key}" },
  { REPUTATION_BOOK: `0x${"11".repeat(20)}` },
])("a node with Lamda's variables and %j starts as it would without them", (change) => {
  const { config, warnings } = read({ ...lamda, ...change });
  const without = { ...change, NODE_REPUTATION_CONTRACT_ADDRESS: "", OPBNB_RPC_URL: "" };
  expect(config).toEqual(read(without).config);
  expect(warnings[0]).toContain(": ignored");
});

test("VeriFrame's indexer settings do not turn off the events that jobs need", () => {
  const database = { DATABASE_URL: "postgresql://u:p@db/x" };
  const indexer = { ENABLE_EVENT_INDEXING: "false", START_BLOCK: "7", NETWORK: "sepolia" };
  expect(read({ ...database, ...indexer }).config).toEqual(read(database).config);
});

test("the warning for ENABLE_EVENT_INDEXING names a setting with which a node starts", () => {
  const [warning = ""] = read({ ENABLE_EVENT_INDEXING: "false" }).warnings;
  const { config } = read({ SERVICES_OFF: /SERVICES_OFF=(\S+)/.exec(warning)?.[1] });
  expect(config.servicesOff).toContain("events");
  expect(findSelectionProblem(config, config, availableNames)).toBeNull();
});

const canteen = {
  BLOCKCHAIN_PROVIDER: "http://localhost:8545",
  CONTRACT_ADDRESS: required.CONTRACT_ADDRESS,
  MEMORY_MB: "2000",
  P2P_PORT: "5000",
};

test("Canteen's four variables are enough if the chain is on this machine", () => {
  expect(readConfig(canteen, ["--web-port", "3001"])).toMatchObject({
    config: { endpoint: "http://127.0.0.1:3001", peerEndpoint: "127.0.0.1:5000" },
    warnings: expect.arrayContaining([expect.stringContaining("using 127.0.0.1")]),
  });
});

test.each([
  { BLOCKCHAIN_PROVIDER: "https://a" },
  { RPC_URLS: "https://a" },
  { ENDPOINT: "https://b" },
  { API_HOST: "10.0.0.1" },
])("Canteen's variables with %j do not announce a loopback address", (change) => {
  expect(readConfig({ ...canteen, ...change })).toMatchObject({
    problems: expect.arrayContaining([expect.stringMatching(/^PEER_ENDPOINT: not set/)]),
  });
});

test("command-line options override variables, and are validated in the same way", () => {
  const args = ["--memory", "1500", "--port", "5001", "--web-port=3001", "--debug", "--colour"];
  expect(read({ PEER_PORT: "1", LOG_LEVEL: "info" }, args)).toMatchObject({
    config: { capacityMemoryMb: 1_500, peerPort: 5_001, httpPort: 3_001, logLevel: "debug" },
    warnings: [expect.stringMatching(/^--colour: unknown option/)],
  });
  expect(() => read({}, ["--port"])).toThrow("PEER_PORT: expected a whole number");
});

test.each(["proxy", "10.0.0.0/33", "10.0.0.1,", "::1/129"])(
  "TRUSTED_PROXIES=%s is refused",
  (value) => {
    expect(() => read({ TRUSTED_PROXIES: value })).toThrow("TRUSTED_PROXIES: expected addresses");
  },
);
