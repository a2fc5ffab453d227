/**
 * Forwards container jobs to workers that listen on NATS: `bridge.ts MEMBER [NATS_URL] [KEY_FILE]`.
 * A URL that is missing or empty is taken from the variable `NATS_URL`.
 *
 * To the cluster the bridge is the worker: it has the key, claims jobs, keeps their leases and submits their results.
 * Lamda's node agent uses other messages, and has its own bridge in `lamda/`.
 */

import { loadOrCreateKey } from "../../lib/key.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { createContentClient } from "../../optional/jobs/worker/content.ts";
import { openMarket } from "../../optional/jobs/worker/market.ts";
import { runWorker } from "../../optional/jobs/worker/worker.ts";
import { natsProgram } from "./program.ts";

const [member = "", namedServer, keyFile = "worker.key"] = process.argv.slice(2);
const { NATS_URL: defaultServer = "" } = process.env;
const server = namedServer || defaultServer;
if (!URL.canParse(member) || URL.parse(server)?.protocol !== "nats:") {
  printError("expected: bridge.ts http://127.0.0.1:8081 nats://127.0.0.1:4222 [worker.key]");
  printError("The second URL defaults to NATS_URL.");
  process.exit(2);
}

/** The hardware that the bridge advertises. Change it to match the NATS workers. */
const machine = { cpu: 4, memoryMb: 8_192, gpuModel: null, vramMb: 0, network: false };

const market = await openMarket({
  members: [member],
  signer: await loadOrCreateKey(keyFile),
  contract: null,
});
const subject = `jobs.dispatch.${market.address}`;
const shutdown = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => shutdown.abort());
printLine(`jobs go to ${subject}`);
await runWorker({
  market,
  content: createContentClient(market),
  programs: { docker: natsProgram(server, subject) },
  capabilities: { ...machine, docker: true, wasm: false },
  contact: null,
  minReward: 0n,
  policy: null,
  jobsMax: null,
  drainSignal: shutdown.signal,
  abortSignal: shutdown.signal,
  log: printLine,
});
