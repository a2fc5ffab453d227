/** `dstack-cluster join` and `dstack-cluster leave` as a person runs them. */
import { writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { getNodePorts } from "../../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import {
  type ClusterLocation,
  callScript,
  increment,
  launchScript,
  listenOn,
  recordedProcesses,
  reserveLocation,
  runScript,
  startArgs,
  stillRunning,
  waitForOutput,
} from "../../scripts/local/start/command.ts";

/** A node can leave once the others' logs have a later entry. Without writes, this is the next mark. */
const fastCheckpoints = { CHECKPOINT_MS: "200" };

const numbers = ({ dataDir }: ClusterLocation) =>
  readRecord(createLayout(dataDir).record)?.nodes.map(({ number }) => number);

test("a cluster grows from one member to three, and every member but the last can leave", async () => {
  const place = await reserveLocation();
  const at = ["--data-dir", place.dataDir];
  const url = (number: number) => `http://127.0.0.1:${place.basePort + number - 1}`;
  await runScript("start", startArgs(place, "--nodes", "1", "--detach"), fastCheckpoints);
  expect(await increment(url(1))).toBe(1);

  const second = launchScript("join", at);
  await waitForOutput(second, "node2 ");
  const tooSoon = await callScript("leave", [...at, "1"]);
  expect(tooSoon).toMatchObject({ code: 1 });
  expect(tooSoon.output).toContain("one change at a time: node2 is joining now");
  expect(await second.exited).toBe(0);
  for (const step of ["guest agent at", "funded, a token minted", "started at", "pending"]) {
    expect(second.output()).toMatch(new RegExp(`node2 +(wallet 0x[0-9a-f]{40} )?${step}`));
  }
  expect(second.output()).toMatch(/node2 +admitted in mandate \d+: member 2 of 2, quorum 2\n$/);
  expect(await increment(url(2))).toBe(2);

  const third = await callScript("join", at);
  expect(third.output).toMatch(/node3 +admitted in mandate \d+: member 3 of 3, quorum 2\n$/);
  const refused = async (number: string) => {
    const { code, output } = await callScript("leave", [...at, number]);
    expect(code).toBe(1);
    return output;
  };
  expect(await refused("4")).toContain("node4 is unknown; expected one of node1, node2, node3");
  for (const [number, left] of [
    ["1", "2 members now, quorum 2"],
    ["node2", "1 member now, quorum 1"],
  ] as const) {
    const { code, output } = await callScript("leave", [...at, number]);
    expect(output).toMatch(/departing: .*\n.*removed in mandate \d+\n.*process stopped; /s);
    expect(output).toContain(`left: ${left}`);
    expect(code).toBe(0);
  }
  expect(await refused("2")).toContain("node2 has left, or never joined; expected one of node3");
  expect(await refused("3")).toContain("node3 is the last remaining member");
  expect(await increment(url(3))).toBe(3);
  expect(numbers(place)).toEqual([3]);
  expect(stillRunning(recordedProcesses(place))).toEqual(["chain", "simulator", "agent3", "node3"]);
});

test("a node that fails to start is abandoned, and its number is not reused", async () => {
  const place = await reserveLocation();
  const at = ["--data-dir", place.dataDir];
  await runScript("start", startArgs(place, "--nodes", "1", "--detach"), fastCheckpoints);
  const peerPort = getNodePorts(place.basePort, 2).peer;
  const closePort = await listenOn(peerPort);
  const portInUse = await callScript("join", at);
  expect(portInUse.output).toContain(`port is in use: ${peerPort} (node2, peers)`);
  expect(portInUse.code).toBe(1);
  await closePort();

  await writeFile(createLayout(place.dataDir).nodeDir("node2"), "no directory");
  const badDataDir = await callScript("join", at);
  expect(badDataDir.output).toContain("node2 exited with code 2");
  expect(badDataDir.output).toMatch(/node2 +did not join, and was removed/);
  expect(badDataDir.code).toBe(1);
  expect(numbers(place)).toEqual([1]);
  expect(stillRunning(recordedProcesses(place))).toEqual(["chain", "simulator", "node1"]);

  expect((await callScript("join", at)).code).toBe(0);
  expect(numbers(place)).toEqual([1, 3]);
  expect((await callScript("leave", [...at, "3"])).code).toBe(0);
  expect((await callScript("leave", [...at, "3"])).output).toContain(
    "node3 has left, or never joined",
  );
});

test.for([
  ["join", ["--timeout", "0"], "Expected a whole number from 1"],
  ["join", ["4"], "too many arguments"],
  ["leave", [], "missing required argument 'node'"],
  ["leave", ["0"], "Expected the number of a node, from 1 to 99"],
  ["leave", ["two"], "Expected the number of a node"],
] as const)("%s %j is refused with exit code 2", async ([name, args, expected]) => {
  const { code, output } = await callScript(name, args);
  expect(output).toContain(expected);
  expect(code).toBe(2);
});

test("join explains how to start a cluster if none is running", async () => {
  const { dataDir } = await reserveLocation();
  const { code, output } = await callScript("join", ["--data-dir", dataDir]);
  expect(output).toContain(`\`npx dstack-cluster start --data-dir ${dataDir}\``);
  expect(code).toBe(1);
});
