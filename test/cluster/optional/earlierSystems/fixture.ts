/** The one cluster of the table, with its database and a second chain, and the calls that clients make there. */
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import * as ContractAddress from "ox/ContractAddress";
import { expect } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { signCall } from "../../../../node/src/services/signed.ts";
import { findBasePort } from "../../../../scripts/clusterAccess/ports.ts";
import { developmentAccount } from "../../../../scripts/contracts/outbox.ts";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import type { AdaptNode } from "../../../../scripts/local/context.ts";
import { startCluster } from "../../../../scripts/local/launch.ts";
import {
  followDeploymentBook,
  followGovernance,
} from "../../../../scripts/optional/governance/followLocally.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { leaderSeenBy } from "../../../support/clients.ts";
import { createServer, findPostgres, type Server } from "../../../support/postgres.ts";
import { freePort } from "../../../support/processes.ts";

export let cluster: Cluster;
export let secondChain: Anvil;
/** null where PostgreSQL cannot run. */
export let database: Server | null = null;
let dataDir: string | undefined;

/** The first contract on the second chain. */
export const reputationBook = ContractAddress.fromCreate({ from: developmentAccount, nonce: 0n });
export const frontend = "http://localhost:3000";
/** The third node has the earlier systems' settings. Clients call the first, and look at the second. */
export const [here, there, third] = [0, 1, 2];

export async function startFixture(): Promise<void> {
  dataDir = await mkdtemp(join(tmpdir(), "dstack-cluster-"));
  const postgres = findPostgres();
  if (typeof postgres !== "string") database = createServer(postgres, await freePort());
  [secondChain] = await Promise.all([startAnvil({ chainId: 4_242 }), database?.begin()]);
  const nodeEnvironment = {
    ...(database && { DATABASE_URL: database.url }),
    CHECKPOINT_MS: "200",
    CORS_ORIGINS: frontend,
    REPUTATION_BOOK: reputationBook,
    REPUTATION_RPC_URLS: secondChain.url,
    SERVICES_OFF: "flags",
    SERVICES: resolve("test/support/services/notes.ts"),
  };
  const basePort = await findBasePort(3);
  cluster = await startCluster({ dataDir, nodeCount: 3, basePort, nodeEnvironment, adaptNode });
  // As `start` does.
  await followGovernance(cluster, getUrl(here));
  await followDeploymentBook(cluster, getUrl(here));
}

const adaptNode: AdaptNode = (number, command) => {
  if (number !== third + 1) return command;
  const { RPC_URLS = "", HTTP_HOST = "", HTTP_PORT = "", PEER_PORT = "", ...own } = command.env;
  const theirs = {
    BLOCKCHAIN_PROVIDER: RPC_URLS,
    P2P_PORT: PEER_PORT,
    MEMORY_MB: "2000",
    API_HOST: HTTP_HOST,
    API_PORT: "1",
    CORS_ORIGINS: JSON.stringify([frontend]),
    ...(database && { DATABASE_URL: database.url.replace(/^\w+/, "postgresql+asyncpg") }),
    LOG_LEVEL: "DEBUG",
    LOG_DIR: logDir(),
    START_BLOCK: "0",
    SNAKE_CASE: "on",
    NATS_URL: "nats://localhost:4222",
  };
  const env = { ...own, ...theirs, RATE_LIMIT: "10", TRUSTED_PROXIES: "127.0.0.1" };
  return { ...command, env, args: [...command.args, "--web-port", HTTP_PORT] };
};

export async function stopFixture(): Promise<void> {
  await cluster?.stop();
  await Promise.all([secondChain?.stop(), database?.throwAway()]);
  if (dataDir !== undefined) await rm(dataDir, { recursive: true, force: true });
}

export const getUrl = (position: number): string => cluster.nodes[position]?.url ?? "";
export const logDir = (): string => join(dataDir ?? "", "own-logs");
export const readNodeLog = (position: number): string =>
  readFileSync(cluster.nodes[position]?.logFile ?? "", "utf8");
export const chain = () => createRpcEndpoint(cluster.rpcUrl, 0, 30_000);

/** Responses are untyped, as they are for these clients. */
export type Json = ReturnType<typeof JSON.parse>;
type Options = { readonly at?: number; readonly headers?: Readonly<Record<string, string>> };

/** Retries while the member is busy or has no leader. A call still counts once. */
export async function sendRequest(
  route: string,
  body?: object,
  { at = here, headers }: Options = {},
) {
  const [method = "", path = ""] = route.split(" ");
  const json = { "content-type": "application/json", "idempotency-key": randomUUID() };
  const request = {
    method,
    headers: { ...json, ...headers },
    body: body ? JSON.stringify(body) : null,
  };
  for (let left = 120; ; left -= 1) {
    const response = await fetch(getUrl(at) + path, request);
    const { status } = response;
    const text = await response.text();
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    const answer: Json = isJson ? JSON.parse(text) : text;
    if (left === 0 || ![429, 503, 504].includes(status)) return { status, answer };
    await pause(250);
  }
}

/** @returns the response, which must be a success */
export async function call(route: string, body?: object, options: Options = {}): Promise<Json> {
  const { status, answer } = await sendRequest(route, body, options);
  expect(status, `${route}: ${JSON.stringify(answer)}`).toBeLessThan(300);
  return answer;
}

/** Reads at another member than the one that was called. */
export const read = (path: string, at = there): Promise<Json> =>
  call(`GET ${path}`, undefined, { at });

let nonce = 0;

export function signed(key: string, route: string, body: object = {}) {
  nonce = Math.max(nonce + 1, Date.now());
  return signCall(key, cluster.deployment, { route, body, nonce });
}

export const sendSigned = (key: string, route: string, body: object = {}): Promise<Json> =>
  call(route, signed(key, route, body));

export const soon = <Value>(probe: () => Value) => expect.poll(probe, { interval: 100 });

/** Waits until another member shows this. */
export async function expectEventually(path: string, expected: object, at = there): Promise<void> {
  await soon(
    async () => (await sendRequest(`GET ${path}`, undefined, { at })).answer,
  ).toMatchObject(expected);
}

/** Matches a list that has such items among others. */
export const having = (...items: readonly object[]): object =>
  expect.arrayContaining(items.map((item) => expect.objectContaining(item)));

export const pluck = async (path: string, name: string): Promise<Json[]> =>
  (await read(path)).map((item: Json) => item[name]);

export const readAtEach = (path: string): Promise<Json[]> =>
  Promise.all([here, there, third].map((at) => read(path, at)));

export async function leader(): Promise<number> {
  const endpoint = await leaderSeenBy(getUrl(here));
  return cluster.nodes.findIndex(({ url }) => url === endpoint);
}
