/**
 * Runs whole nodes in the test's process, through `startNode`, and configures them by variables.
 *
 * The sockets, the disk and the checks of a quote's contents are real, and the simulator is the guest agent and the
 * PCCS. The chain is a model, every quote's signature counts as valid, and the simulator's root counts as Intel's.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { readConfig } from "../../../../node/src/config/config.ts";
import type { Schema } from "../../../../node/src/config/schema.ts";
import type { NodeStatus } from "../../../../node/src/runtime/api/status.ts";
import { startNode } from "../../../../node/src/startNode.ts";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { readFiles } from "../../../../node/src/startup/configuredFiles.ts";
import { openProcessRecord } from "../../../../node/src/startup/processRecord.ts";
import { loadConfiguredServices } from "../../../../node/src/startup/services.ts";
import { newestVersion } from "../../../../node/src/stateMachine/clusterVersion.ts";
import { createMetrics } from "../../../../node/src/telemetry/metrics.ts";
import { openRecentLog } from "../../../../node/src/telemetry/recentLog.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patience } from "../../../support/patience.ts";
import { freePort } from "../../../support/processes.ts";
import { recordingLog } from "../../../support/recorders.ts";
import {
  type Simulator,
  type SimulatorOptions,
  startSimulator,
} from "../../../support/simulator.ts";
import { createFakeChain } from "./fakeChain.ts";
import { createRequester } from "./request.ts";

export type VariableName = keyof Schema["shape"];
export type Variables = { readonly [Name in VariableName]?: string };
export type TestNode = Awaited<ReturnType<typeof startTestNode>>;

export type StartOptions = {
  /** Which instance of the simulator the node runs on. Starting an instance again is a restart on the same disk. */
  readonly instance?: number;
  readonly adapters?: Partial<Adapters>;
  /** How often the node has just exited. */
  readonly exitCount?: number;
};

/** Metrics watch the event loop for as long as the process lives, so all nodes share them. A gauge shows the newest node. */
const metrics = createMetrics();

const guestBookPath = join(import.meta.dirname, "../../../support/services/guestBook.ts");

/** A simulator for all tests of a file. Call it at the top of the file. */
export async function useSimulator(): Promise<Simulator> {
  const simulator = await startSimulator({ pccs: true });
  afterAll(simulator.stop);
  return simulator;
}

/** A simulator for one test. */
export async function startOwnSimulator(options: SimulatorOptions): Promise<Simulator> {
  const simulator = await startSimulator({ instances: 1, pccs: true, ...options });
  onTestFinished(simulator.stop);
  return simulator;
}

/** A chain, and the disks and ports of its members. All nodes stop when the test ends. */
export function createTestBed(simulator: Simulator, genesisSize = 1) {
  const chain = createFakeChain(genesisSize, simulator);
  const folder = temporaryFolder();
  const ports = new Map<number, readonly [http: number, peer: number]>();
  const clock = createAdjustableClock();
  const started: TestNode[] = [];
  onTestFinished(async () => {
    // A leader would wait two seconds for a successor that stops too.
    clock.setSpeed(20);
    await Promise.all(started.map((node) => node.stop())).finally(clock.restore);
  });
  const fakeAdapters: Adapters = {
    ...realAdapters,
    openChain: chain.open,
    isIntelRoot: () => true,
    createVerifierProcess: () => ({
      verify: async () => ({ kind: "accepted" }),
      prepare: () => undefined,
      close: () => undefined,
    }),
  };

  /** Resolves once the node listens for clients. */
  async function start(
    variables: Variables = {},
    { instance = 0, adapters, exitCount = 0 }: StartOptions = {},
  ) {
    const [httpPort, peerPort] = ports.get(instance) ?? [await freePort(), await freePort()];
    ports.set(instance, [httpPort, peerPort]);
    const hasTls = variables.TLS === "attested" || variables.TLS_CERT !== undefined;
    const environment = {
      RPC_URLS: "http://127.0.0.1:1",
      CONTRACT_ADDRESS: `0x${"c0".repeat(20)}`,
      DSTACK_SIMULATOR_ENDPOINT: simulator.sockets[instance] ?? expect.unreachable(),
      ATTESTATION_ROOT: simulator.attestationRoot,
      PCCS_URL: simulator.pccs ?? expect.unreachable(),
      DATA_DIR: join(folder, `${instance}`),
      HTTP_HOST: "127.0.0.1",
      HTTP_PORT: `${httpPort}`,
      ENDPOINT: `${hasTls ? "https" : "http"}://127.0.0.1:${httpPort}`,
      PEER_HOST: "127.0.0.1",
      PEER_PORT: `${peerPort}`,
      PEER_ENDPOINT: `127.0.0.1:${peerPort}`,
      // Some of the other services keep state for the whole process.
      SERVICES_ON: "counter",
      DURABILITY: "none",
      CHAIN_POLL_MS: "50",
      HEARTBEAT_MS: "20",
      // On a busy machine, the leader stays and calls succeed.
      SUSPECT_AFTER_MS: "600000",
      CALL_MS_MAX: "60000",
      ...variables,
    };
    const node = await startTestNode(environment, { ...fakeAdapters, ...adapters }, exitCount);
    started.push(node);
    return node;
  }

  return {
    chain,
    start,
    /** For the time limits that cannot be set low enough. */
    setClockSpeed: (factor: number) => clock.setSpeed(factor),
    /** Moves the clock forward, and leaves it standing there. */
    stepClock: (ms: number) => clock.setSpeed(0, ms),
    /** Resolves once the node is healthy, and has the newest cluster version. */
    async serve(...args: Parameters<typeof start>): Promise<TestNode> {
      const node = await start(...args);
      await node.waitUntilHealthy();
      await waitForNewestVersion(node);
      return node;
    },
    /** Like `serve`, with the guest book in `SERVICES`. Resolves once the cluster's version allows its private value. */
    async serveGuestBook(variables: Variables = {}, options: StartOptions = {}): Promise<TestNode> {
      const node = await start({ ...variables, SERVICES: guestBookPath }, options);
      await until(async () =>
        expect((await node.request("POST /secret")).status).toBeLessThan(300),
      );
      return node;
    },
    /** Resolves once all members are healthy and the cluster has the newest version. The first one leads. */
    async serveAll(
      variables: Variables = {},
      getAdapters: (instance: number) => Partial<Adapters> = () => ({}),
    ): Promise<readonly TestNode[]> {
      const nodes: TestNode[] = [];
      for (let instance = 0; instance < genesisSize; instance += 1) {
        nodes.push(await start(variables, { instance, adapters: getAdapters(instance) }));
        await until(() => expect(chain.listings.size).toBe(instance + 1));
      }
      for (const node of nodes) await node.waitUntilHealthy();
      await waitForNewestVersion(nodes.at(-1) ?? expect.unreachable());
      return nodes;
    },
  };
}

/** The first leader raises the version a moment after it begins to serve. */
function waitForNewestVersion({ request }: TestNode): Promise<void> {
  return until(async () => {
    const { text } = await request("GET /metrics");
    expect(text).toContain(`dstack_cluster_version ${newestVersion}\n`);
  });
}

async function startTestNode(environment: Variables, adapters: Adapters, exitCount: number) {
  const configResult = readConfig(environment);
  if (!configResult.ok) throw new Error(configResult.problems.join("\n"));
  const { config } = configResult;
  const { log, lines } = recordingLog();
  const filesResult = await readFiles(config, log);
  if (!filesResult.ok) throw new Error(filesResult.problems.join("\n"));
  const halts: { readonly exitCode: number; readonly why: string }[] = [];
  const node = await startNode({
    config,
    environment,
    files: filesResult.files,
    services: await loadConfiguredServices(config, (problem) => log.warn({}, problem)),
    adapters,
    version: "0.0.0",
    log,
    recentLog: openRecentLog(null),
    processRecord: { ...openProcessRecord(null, environment), countChainStart: () => exitCount },
    metrics,
    onHalt: (exitCode, why) => void halts.push({ exitCode, why }),
  });
  let stopped: Promise<void> | null = null;
  function stop(): Promise<void> {
    stopped ??= node.stop();
    return stopped;
  }
  const request = createRequester(config.endpoint);
  const status = async () => (await request("GET /status")).body as NodeStatus;
  return {
    config,
    lines,
    halts,
    stop,
    request,
    status,
    waitUntilHealthy: () =>
      until(async () => {
        const health = await request("GET /health");
        expect(health.status, health.text).toBe(200);
      }),
    /** The node verifies its own proof as it does its peers'. @returns why it refuses it; null if it accepts it */
    waitForOwnVerdict: () =>
      until(async () => {
        const isAccepted = lines.some(({ sentence }) => sentence.includes("own proof is accepted"));
        return isAccepted ? null : ((await status()).attestation ?? expect.unreachable());
      }),
  };
}

/**
 * Repeats `check` until it no longer throws. Most checks open a connection to a node in this same process, so by default
 * they become rarer during a long wait.
 */
export function until<Result>(
  check: () => Result | Promise<Result>,
  interval?: number,
): Promise<Result> {
  if (interval !== undefined) return vi.waitFor(check, { ...patience, interval });
  let failureCount = 0;
  return vi.waitFor(async () => {
    try {
      return await check();
    } catch (error) {
      failureCount += 1;
      await delay(Math.min(5 * failureCount, 150));
      throw error;
    }
  }, patience);
}

/** @returns the path of a new file */
export function writeTemporaryFile(content: string): string {
  const path = join(temporaryFolder(), "file");
  writeFileSync(path, content);
  return path;
}

/** The pace of the whole process's clocks. Timers keep theirs. */
function createAdjustableClock() {
  const readMonotonicMs = (Object.getPrototypeOf(performance) as typeof performance).now.bind(
    performance,
  );
  const readWallMs = Date.now;
  return {
    /** @param jumpMs moves the clocks forward first */
    setSpeed(factor: number, jumpMs = 0): void {
      const [startMs, wallStartMs, realStartMs] = [
        performance.now(),
        Date.now(),
        readMonotonicMs(),
      ];
      const readElapsedMs = () => jumpMs + (readMonotonicMs() - realStartMs) * factor;
      performance.now = () => startMs + readElapsedMs();
      Date.now = () => wallStartMs + Math.floor(readElapsedMs());
    },
    restore(): void {
      Reflect.deleteProperty(performance, "now");
      Date.now = readWallMs;
    },
  };
}

/** For tests that read /proc, or listen on further loopback addresses. */
export const linuxTest = test.runIf(process.platform === "linux");
