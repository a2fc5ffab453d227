/** The channel between `dstack-cluster join` and the supervisor, with fake changes. */
import { mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import {
  controlSocket,
  createLayout,
  type Layout,
  makeSocketDir,
} from "../../../scripts/clusterAccess/layout.ts";
import { type ClusterRecord, writeRecord } from "../../../scripts/clusterAccess/record.ts";
import { ChangeError } from "../../../scripts/lib/failure.ts";
import { identifyProcess } from "../../../scripts/lib/identity.ts";
import type { Faults } from "../../../scripts/local/clusterType.ts";
import { fetchFaultLabels, requestChange } from "../../../scripts/local/control/client.ts";
import type { FaultRequest } from "../../../scripts/local/control/messages.ts";
import { type Control, openControl } from "../../../scripts/local/control/server.ts";
import type { Changes } from "../../../scripts/local/members/changes.ts";
import { temporaryFolder } from "../../support/folders.ts";

const joinRequest = { kind: "join", timeoutMs: null } as const;
const refusing: Changes = {
  join: () => Promise.reject(new ChangeError("no room")),
  leave: () => Promise.reject(new ChangeError("the last one stays")),
  resume: () => undefined,
  close: () => undefined,
};
const noFaults: Faults = {
  execute: () => Promise.reject(new ChangeError("unbreakable")),
  listLabels: () => [],
};

/** A data directory whose cluster runs in this process, or does not run. */
async function createDataDir(isRunning: boolean): Promise<Layout> {
  const layout = createLayout(temporaryFolder());
  await mkdir(layout.dataDir, { recursive: true });
  const self = identifyProcess(process.pid);
  const record: ClusterRecord = {
    format: 2,
    nodes: [{ number: 1, wallet: null, leaving: false }],
    lastNumber: 1,
    basePort: 20_000,
    tls: false,
    blockTimeSeconds: null,
    socketDir: await makeSocketDir(layout),
    deployment: null,
    supervisor: isRunning && self !== null ? { name: "starter", ...self } : null,
    processes: [],
  };
  await writeRecord(layout.record, record);
  return layout;
}

async function open(
  layout: Layout,
  changes: Changes,
  faults: Faults = noFaults,
): Promise<{ control: Control; path: string }> {
  const { socketDir } = JSON.parse(await readFile(layout.record, "utf8")) as ClusterRecord;
  const path = controlSocket(socketDir);
  const control = await openControl(path, { changes, faults });
  onTestFinished(() => control.close());
  return { control, path };
}

test("a request is executed with its options, and its progress is forwarded", async () => {
  const layout = await createDataDir(true);
  const requested: unknown[] = [];
  await open(layout, {
    ...refusing,
    async leave(number, { onProgress: report, timeoutMs, forget }) {
      requested.push({ number, timeoutMs, forget });
      report?.("one");
      report?.("two");
    },
  });
  const lines: string[] = [];
  const request = { kind: "leave", number: 2, timeoutMs: 5_000, forget: true } as const;

  await requestChange(layout, request, (line) => lines.push(line));

  expect(requested).toEqual([{ number: 2, timeoutMs: 5_000, forget: true }]);
  expect(lines).toEqual(["one", "two"]);
});

test("a fault is executed, and its result is forwarded", async () => {
  const layout = await createDataDir(true);
  const requested: FaultRequest[] = [];
  await open(layout, refusing, {
    ...noFaults,
    execute: async (request) => {
      requested.push(request);
      return "node2 killed";
    },
  });
  const lines: string[] = [];
  const request = { kind: "node-fault", act: "kill", number: 2 } as const;

  await requestChange(layout, request, (line) => lines.push(line));

  expect(requested).toEqual([request]);
  expect(lines).toEqual(["node2 killed"]);
});

test("the active faults of each node are returned", async () => {
  const layout = await createDataDir(true);
  const notes = [
    { number: 1, text: "clock +1h", hampers: false },
    { number: 2, text: "cut off", hampers: true },
  ];
  await open(layout, refusing, { ...noFaults, listLabels: () => notes });
  expect(await fetchFaultLabels(layout)).toEqual(notes);
});

test("a rejection reaches the client with its original message", async () => {
  const layout = await createDataDir(true);
  await open(layout, refusing);
  await expect(requestChange(layout, joinRequest, () => undefined)).rejects.toThrow("no room");
});

test("only the user who ran `start` can open the control socket", async () => {
  const layout = await createDataDir(true);
  const { path } = await open(layout, refusing);
  expect((await stat(path)).mode & 0o777).toBe(0o600);
});

test("a control socket that a killed `start` command left behind is replaced", async () => {
  const layout = await createDataDir(true);
  const { socketDir } = JSON.parse(await readFile(layout.record, "utf8")) as ClusterRecord;
  await writeFile(controlSocket(socketDir), "");
  await open(layout, refusing);
  await expect(requestChange(layout, joinRequest, () => undefined)).rejects.toThrow("no room");
});

test.for([
  ["garbage", "expected one line such as"],
  ['{"kind":"join"}', "timeoutMs: Invalid input"],
  ['{"kind":"leave","number":0,"forget":false,"timeoutMs":null}', "number: Too small"],
  ['{"kind":"join","timeoutMs":null,"surprise":1}', "surprise"],
  ['{"kind":"node-fault","act":"explode","number":1}', "act: Invalid option"],
  ['{"kind":"partition","numbers":[],"oneWay":false}', "numbers: Too small"],
  ['{"kind":"slow","numbers":[1],"delayMs":-1}', "delayMs: Too small"],
  ['{"kind":"rpc","numbers":[1],"behaviour":"lies"}', "behaviour: Invalid option"],
  ['{"kind":"explode"}', "kind: Invalid"],
] as const)(
  "the control request %s is refused with an error that says what was expected",
  async ([line, expected]) => {
    const { path } = await open(await createDataDir(true), refusing);
    const socket = connect(path);
    socket.write(`${line}\n`);
    const response = JSON.parse(await text(socket)) as { kind: string; reason: string };
    expect(response.kind).toBe("failed");
    expect(response.reason).toContain(expected);
  },
);

test("an overlong request closes the connection", async () => {
  const { path } = await open(await createDataDir(true), refusing);
  const socket = connect(path);
  socket.on("error", () => undefined);
  socket.write("x".repeat(5_000));
  expect(await text(socket)).toBe("");
});

test("the server stops waiting for a change when the client disconnects", async () => {
  const layout = await createDataDir(true);
  const left = Promise.withResolvers<void>();
  const { path } = await open(layout, {
    ...refusing,
    join: ({ abandoned, onProgress: report }) => {
      abandoned?.addEventListener("abort", () => left.resolve());
      report?.("begun");
      return left.promise.then(() => 4);
    },
  });
  const socket = connect(path);
  socket.write(`${JSON.stringify(joinRequest)}\n`);
  socket.once("data", () => socket.destroy());
  await left.promise;
});

test("the error says so if the `start` command exits before it responds", async () => {
  const layout = await createDataDir(true);
  const { socketDir } = JSON.parse(await readFile(layout.record, "utf8")) as ClusterRecord;
  const { createServer } = await import("node:net");
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => server.listen(controlSocket(socketDir), resolve));
  onTestFinished(() => new Promise<void>((resolve) => server.close(() => resolve())));
  const requested = requestChange(layout, joinRequest, () => undefined);
  await expect(requested).rejects.toThrow("the supervisor exited before it responded");
});

test("the error names the start command if no cluster runs", async () => {
  const nowhere = createLayout(temporaryFolder());
  const start = `\`npx dstack-cluster start --data-dir ${nowhere.dataDir}\``;
  const requested = requestChange(nowhere, joinRequest, () => undefined);
  await expect(requested).rejects.toThrow(`there is no cluster in ${nowhere.dataDir}; ${start}`);

  const stopped = await createDataDir(false);
  await expect(requestChange(stopped, joinRequest, () => undefined)).rejects.toThrow(
    `the cluster in ${stopped.dataDir} is not running; \`npx dstack-cluster start --data-dir`,
  );

  const record = JSON.parse(await readFile(stopped.record, "utf8")) as ClusterRecord;
  const orphan = { name: "node1", ...(identifyProcess(process.pid) ?? expect.fail()) };
  await writeRecord(stopped.record, { ...record, processes: [orphan] });
  await expect(requestChange(stopped, joinRequest, () => undefined)).rejects.toThrow(
    /the supervisor of .* has exited, but 1 of its processes are still running; `npx dstack-cluster stop/,
  );

  const starting = await createDataDir(true);
  await expect(requestChange(starting, joinRequest, () => undefined)).rejects.toThrow(
    /is not accepting requests \(.*ENOENT.*\): it is starting or stopping/,
  );
});
