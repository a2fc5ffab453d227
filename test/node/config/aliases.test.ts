import { expect, test } from "vitest";
import { otherSystemsVariableNames } from "../../../node/src/config/aliases.ts";
import { readConfig, variableNames } from "../../../node/src/config/config.ts";
import type { Environment } from "../../../node/src/config/values.ts";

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
