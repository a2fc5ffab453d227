/**
 * Makes Lamda's node agent a worker of a cluster: `bridge.ts MEMBER [NATS_URL] [AGENT_RPC_URL] [PORT]`.
 * A URL that is missing or empty is taken from the agent's variable, `NATS_URL` or `OPBNB_RPC_URL`.
 *
 * Run it on the agent's machine, with the agent's `AGENT_PRIVATE_KEY` and `PINATA_JWT`. The agent cannot sign calls to
 * a cluster, so the bridge signs them with the same key. Rewards and reputation then belong to the agent's address.
 */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { availableParallelism, totalmem } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { serve } from "@hono/node-server";
import * as Address from "ox/Address";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../../../lib/failure.ts";
import { stopRequested } from "../../../lib/stopRequested.ts";
import { printError, printLine } from "../../../lib/terminal.ts";
import { createAccount, fundOnDevelopmentChain } from "../../../optional/jobs/account.ts";
import { createContract } from "../../../optional/jobs/create.ts";
import { createContentClient } from "../../../optional/jobs/worker/content.ts";
import { openMarket } from "../../../optional/jobs/worker/market.ts";
import { runWorker } from "../../../optional/jobs/worker/worker.ts";
import { lamdaProgram } from "./program.ts";
import { fetchGpu, type Gpu, registryCreation } from "./registry.ts";
import { createUploads } from "./uploads.ts";

const pollIntervalMs = 2_000;

const [member = "", namedServer, namedRpcUrl, port = "8091"] = process.argv.slice(2);
const { AGENT_PRIVATE_KEY: key = "", PINATA_JWT: token = "" } = process.env;
const { NATS_URL: defaultServer = "", OPBNB_RPC_URL: defaultRpcUrl = "" } = process.env;
const server = namedServer || defaultServer;
const rpcUrl = namedRpcUrl || defaultRpcUrl;
const hasUrls = [member, rpcUrl].every((url) => /^https?:$/.test(URL.parse(url)?.protocol ?? ""));
if (!hasUrls || URL.parse(server)?.protocol !== "nats:" || !/^\d+$/.test(port)) {
  printError(
    "expected: bridge.ts http://127.0.0.1:8081 nats://127.0.0.1:4222 AGENT_RPC_URL [8091]",
  );
  exit("The last two URLs default to NATS_URL and OPBNB_RPC_URL.", 2);
}
if (!/^(0x)?[0-9a-f]{64}$/i.test(key)) exit("AGENT_PRIVATE_KEY: expected 64 hex digits", 2);
if (!/^[\w.~+/-]+=*$/.test(token)) {
  exit("PINATA_JWT: expected a secret of letters and digits, the same as the agent's", 2);
}

const signer = `0x${key.replace(/^0x/i, "")}`;
const rpc = createRpcEndpoint(rpcUrl, 0, 30_000);
const account = createAccount(signer, rpc);
const uploads = createUploads(token);
const shutdown = new AbortController();
await main().catch((error: unknown) => exit(describeError(error), 1));

async function main(): Promise<void> {
  const market = await openMarket({ members: [member], signer, contract: null });
  await fundOnDevelopmentChain(account, rpc);
  await createContract({ account, rpc }, "registry", registryCreation);
  const listener = serve({ fetch: uploads.app.fetch, hostname: "127.0.0.1", port: Number(port) });
  await once(listener, "listening");
  void stopRequested().then(() => shutdown.abort());
  printLine(`REPUTATION_CONTRACT_ADDRESS=${Address.checksum(registryCreation.address)}`);
  printLine(`uploads go to http://127.0.0.1:${(listener.address() as AddressInfo).port}`);

  const machine = { cpu: availableParallelism(), memoryMb: Math.floor(totalmem() / 2 ** 20) };
  while (!shutdown.signal.aborted) {
    printLine(`waiting for a registration or heartbeat of ${account.address}`);
    const gpu = await waitForChange(null);
    if (gpu === null) break;
    const drain = new AbortController();
    void waitForChange(gpu).then(() => drain.abort());
    await runWorker({
      market,
      content: createContentClient(market),
      programs: { docker: lamdaProgram(server, account.address, uploads) },
      // The agent's containers always have a network.
      capabilities: { ...machine, ...gpu, docker: true, wasm: false, network: true },
      contact: null,
      minReward: 0n,
      policy: null,
      jobsMax: null,
      drainSignal: drain.signal,
      abortSignal: shutdown.signal,
      log: printLine,
    });
  }
  listener.close();
}

/** @returns the agent's GPU once it differs from `known`; null if the agent is silent, or the bridge is stopping */
async function waitForChange(known: Gpu | null): Promise<Gpu | null> {
  const { signal } = shutdown;
  while (!signal.aborted) {
    const gpu = await fetchGpu(rpc, account.address).catch((error: unknown) => {
      printError(`could not read the registry: ${describeError(error)}`);
      return known;
    });
    if (!isDeepStrictEqual(gpu, known)) return gpu;
    await pause(pollIntervalMs, undefined, { signal }).catch(() => undefined);
  }
  return null;
}

function exit(message: string, exitCode: number): never {
  printError(message);
  process.exit(exitCode);
}
