import type { RequestListener } from "node:http";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { parseBenchOptions } from "../../../../scripts/lab/bench/cli.ts";
import {
  waitForAcknowledgement,
  waitUntilVisible,
  writeNewest,
} from "../../../../scripts/lab/bench/recovery/acknowledgement.ts";
import { type BenchChain, mineAtInterval } from "../../../../scripts/lab/bench/recovery/chain.ts";
import { type Fault, faults } from "../../../../scripts/lab/bench/recovery/faults.ts";
import {
  measureChainRecoveries,
  measureRecovery,
} from "../../../../scripts/lab/bench/recovery/measure.ts";
import { openPeerNetwork } from "../../../../scripts/lab/bench/recovery/network.ts";
import { formatRecovery } from "../../../../scripts/lab/bench/recovery/report.ts";
import type { BenchSystem } from "../../../../scripts/lab/bench/subject.ts";
import { listen } from "../../../../scripts/local/network/peerProxy.ts";
import { canFindSocketOwners } from "../../../../scripts/local/network/socketOwner.ts";
import { patience } from "../../../support/patience.ts";
import { serveHttp } from "../../../support/servers.ts";

const host = "127.0.0.1";

const acknowledges: RequestListener = (_request, response) => void response.end('{"at": 7}');
const refuses: RequestListener = (_request, response) => void response.writeHead(503).end("{}");
const hangs: RequestListener = () => undefined;

/** The first member leads. */
async function createBenchSystem(...members: readonly RequestListener[]): Promise<BenchSystem> {
  const urls = await Promise.all(members.map(serveHttp));
  const target = (position: number) =>
    ({ url: urls[position] ?? "", method: "POST", body: null }) as const;
  const at = (response: unknown) => (response as { readonly at: number }).at;
  return {
    name: "fake",
    urls,
    members: members.map((_, position) => ({ name: `fake${position}`, pid: () => null })),
    leader: async () => 0,
    write: target,
    localRead: target,
    writePosition: at,
    visiblePosition: at,
    signal: async () => undefined,
    restart: async () => undefined,
    ready: async () => undefined,
    network: null,
    stop: async () => undefined,
  };
}

test("the system counts as recovered once any member acknowledges a write, even if the failed member hangs", async () => {
  let requestCount = 0;
  const elects: RequestListener = (request, response) => {
    requestCount += 1;
    (requestCount > 3 ? acknowledges : refuses)(request, response);
  };
  const subject = await createBenchSystem(hangs, refuses, elects);
  const sinceMs = performance.now();
  expect(await waitForAcknowledgement(subject, 0)).toBeGreaterThan(sinceMs);
  expect(requestCount).toBeGreaterThan(3);
});

test("a failed leader that acknowledges a write is an error", async () => {
  const subject = await createBenchSystem(acknowledges, refuses, refuses);
  await expect(waitForAcknowledgement(subject, 0)).rejects.toThrow("fake0 acknowledged a write");
});

test("the newest write is taken from the members that have not failed", async () => {
  const subject = await createBenchSystem(
    (_request, response) => void response.end('{"at": 9}'),
    refuses,
    acknowledges,
  );
  expect(await writeNewest(subject, 0)).toBe(7);
});

test("a member has caught up once its own read shows the newest write", async () => {
  let visiblePosition = 4;
  const catchesUp: RequestListener = (_request, response) => {
    visiblePosition += 1;
    response.end(`{"at": ${visiblePosition}}`);
  };
  await waitUntilVisible(await createBenchSystem(hangs, catchesUp, hangs), {
    position: 1,
    newest: 7,
  });
  expect(visiblePosition).toBe(7);
});

test("no write is sent before the fault is injected, and the leader is healed once it is replaced", async () => {
  const events: string[] = [];
  const others: RequestListener = (request, response) => {
    if (events.at(-1) !== "write") events.push("write");
    acknowledges(request, response);
  };
  const subject = await createBenchSystem((request, response) => {
    const isHealed = events.includes("healed");
    if (isHealed && events.at(-1) !== "read") events.push("read");
    (isHealed ? acknowledges : hangs)(request, response);
  }, others);
  const fault: Fault = {
    name: "fake",
    inject: async () => {
      await new Promise((resolve) => setImmediate(resolve));
      events.push("struck");
    },
    heal: async () => void events.push("healed"),
  };
  const ready = async () => void events.push("ready");
  const { unavailableMs, wholeMs } = await measureRecovery({ ...subject, ready }, fault);
  expect(events).toEqual(["struck", "write", "healed", "read", "ready"]);
  expect(unavailableMs).toBeGreaterThan(0);
  expect(wholeMs).toBeGreaterThan(0);
});

test("the chain is impaired before the leader is killed, and restored before it restarts", async () => {
  const events: string[] = [];
  const leader: RequestListener = (request, response) =>
    (events.at(-1) === "restart" ? acknowledges : hangs)(request, response);
  const withoutChain = await createBenchSystem(leader, acknowledges);
  const chain: BenchChain = {
    async impair(condition) {
      events.push(`impair ${condition}`);
      return async () => void events.push("restore");
    },
    waitUntilLeaderIsRecorded: async () => void events.push("recorded"),
  };
  const withChain: BenchSystem = {
    ...withoutChain,
    chain,
    signal: async () => void events.push("kill"),
    restart: async () => void events.push("restart"),
  };
  const options = { conditions: [0.2, "stopped"], times: 1 } as const;
  const measured = await measureChainRecoveries(
    [withChain, withoutChain],
    options,
    () => undefined,
  );
  expect(measured.map(({ fault }) => fault)).toEqual([
    "kill -9, 0.2 s blocks",
    "kill -9, chain stopped",
  ]);
  const steps = ["kill", "restore", "restart", "recorded"];
  expect(events).toEqual(["impair 0.2", ...steps, "impair stopped", ...steps]);
});

test("blocks are mined only by the timer until the chain is restored", async () => {
  const calls: string[] = [];
  const call = async (method: string, params: readonly unknown[]) =>
    void calls.push([method, ...params].join(" "));
  const restore = await mineAtInterval({ call } as Partial<Endpoint> as Endpoint, 0.01);
  await vi.waitFor(() => expect(calls.length).toBeGreaterThan(2), patience);
  await restore();
  expect(calls.slice(0, 3)).toEqual(["evm_setAutomine false", "evm_mine", "evm_mine"]);
  expect(calls.slice(-2)).toEqual(["evm_setAutomine true", "evm_mine"]);
});

test.each([
  ["--recovery", [0.2, 2, 12, "stopped"]],
  ["--recovery --chains stopped,0.5", ["stopped", 0.5]],
  ["--recovery --chains none", []],
])("bench %s measures the chains %j", (args, chains) => {
  expect(parseBenchOptions(args.split(" ")).chains).toEqual(chains);
});

test.each([
  ["--chains 2", "--chains applies only to --recovery"],
  ["--recovery --chains 0", "Expected a number of seconds from 0.05 to 3600"],
  ["--recovery --chains 2,slow", "Expected a list such as 0.2,12,stopped"],
])("bench %s is refused", (args, message) => {
  expect(() => parseBenchOptions(args.split(" "))).toThrow(message);
});

test("the partition fault fails if there is no proxy between the members", async () => {
  const partition = faults.find(({ name }) => name === "partition");
  await expect(partition?.inject(await createBenchSystem(hangs), 0)).rejects.toThrow(
    "there is no proxy between the members of fake",
  );
});

test.runIf(canFindSocketOwners)(
  "a partition blocks only that member's links, and a round trip delays each direction by half",
  async () => {
    const received = ["", "", ""];
    const sockets: Socket[] = [];
    const members = received.map((_, position) =>
      createTcpServer((socket) => {
        sockets.push(socket);
        socket.on("error", () => undefined);
        socket.on("data", (bytes: Buffer) => {
          received[position] += bytes.toString();
        });
      }),
    );
    const ports = await Promise.all(members.map((member) => listen(member, host)));
    const network = await openPeerNetwork({
      names: ["a", "b", "c"],
      listensAt: (position) => ports[position] ?? 0,
      // Connections from this process count as a's.
      processes: () => [
        { name: "chain", pid: process.ppid },
        { name: "a", pid: process.pid },
      ],
    });
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy();
      for (const member of members) member.close();
      await network.close();
    });
    const dial = (position: number) => {
      const socket = connect({ host, port: network.ports[position] ?? 0 });
      sockets.push(socket);
      return socket;
    };
    const [toB, toC] = [dial(1), dial(2)];
    network.isolate(1);
    toB.write("held back");
    toC.write("passes");
    await vi.waitFor(() => expect(received[2]).toBe("passes"), patience);
    expect(received[1]).toBe("");
    network.heal();
    await vi.waitFor(() => expect(received[1]).toBe("held back"), patience);

    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    onTestFinished(() => void vi.useRealTimers());
    network.setRoundTrip(80);
    dial(2).write(" later");
    while (vi.getTimerCount() === 0 && received[2] === "passes") await nextTurn();
    const sentMs = performance.now();
    vi.advanceTimersToNextTimer();
    expect(performance.now() - sentMs).toBe(40);
    await vi.waitFor(() => expect(received[2]).toBe("passes later"), patience);
  },
);

test("the report has each fault's minimum, median and maximum, and the ratio of medians", () => {
  const measurement = (subject: string, ...unavailable: readonly number[]) => ({
    fault: "pause",
    subject,
    recoveries: unavailable.map((unavailableMs) => ({ unavailableMs, wholeMs: 50 })),
  });
  const measured = [
    measurement("ours", 1_200, 900, 1_000),
    measurement("theirs", 2_000, 1_900, 2_600),
  ];
  const chains = [{ ...measurement("ours", 1_600), fault: "kill -9, 12 s blocks" }];
  const report = formatRecovery({ times: 3, measured, chains });
  expect(report).toMatch(/^kill -9, 12 s blocks +ours +1600 +1600 +1600 +50 +50 +50$/m);
  expect(report).toContain("3 times per fault; members connect through a proxy");
  expect(report).toMatch(/^pause +ours +900 +1000 +1200 +50 +50 +50$/m);
  expect(report).toMatch(/^pause +theirs +1900 +2000 +2600 +50 +50 +50$/m);
  expect(report).toMatch(/^pause +0\.50× +1\.00×$/m);
});
