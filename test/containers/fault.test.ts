/** `dstack-cluster fault` as a person runs it, against a cluster of containers. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { failureScripts, runFailureScript } from "../scripts/failures/run.ts";
import { type FaultResult, findLeader, parseNodeRows } from "../scripts/lab/faults/faultCluster.ts";
import { callScript, increment } from "../scripts/local/start/command.ts";
import { openProject, type Project } from "./project.ts";

let project: Project;

beforeAll(async () => {
  project = await openProject("test/containers/patientMembers.yaml");
  await project.compose("up", "--build", "--wait");
});

afterAll(async () => {
  await project.remove();
});

async function fault(...words: readonly string[]): Promise<FaultResult> {
  const { code, output } = await callScript("fault", ["--compose", project.name, ...words]);
  expect(output).toMatch(/settled [\d.]+ s after the command\n$/);
  expect(code).toBe(0);
  return { after: parseNodeRows(output), output };
}

async function refused(...words: readonly string[]): Promise<string> {
  const { code, output } = await callScript("fault", ["--compose", project.name, ...words]);
  expect(code).toBe(1);
  return output;
}

let value = 0;

/** Increments at the leader that was seen. Each result must be one more than the last. */
async function count(struck: Pick<FaultResult, "after">): Promise<void> {
  const counted = await increment(project.urls[findLeader(struck) - 1] ?? "");
  expect(counted).toBe(value + 1);
  value = counted;
}

const isHealthy = ({ after }: FaultResult) => after.every((row) => row.endsWith(" healthy"));

test("a leader whose container is killed is replaced, and heal starts it again", async () => {
  const killed = await fault("kill", "leader");
  expect(killed.after.filter((row) => row.startsWith("after down"))).toHaveLength(1);
  await count(killed);
  expect(isHealthy(await fault("heal"))).toBe(true);
});

test("a partitioned leader is reachable for clients, but does not serve", async () => {
  const before = findLeader(await fault("agent", "stop"));
  const cut = await fault("partition", "leader");
  expect(cut.after[before - 1]).toMatch(/^after running .* \(no guest agent, cut off\)$/);
  expect(cut.after[before - 1]).not.toMatch(/ healthy\b/);
  const others = cut.after.map((row, at) => (at === before - 1 ? "" : row));
  await count({ after: others });
  const healed = await fault("heal");
  expect(isHealthy(healed)).toBe(true);
  expect(findLeader(healed)).not.toBe(before);
});

test("a leader is elected while the chain is down, and recorded once the chain is back", async () => {
  const stopped = await fault("chain", "stop");
  expect(stopped.output).toMatch(/after +unreachable/);
  await count(stopped);
  const elected = await fault("kill", "leader");
  expect(elected.after[findLeader(elected) - 1]).toContain("(not on the chain yet)");
  await count(elected);
  const recorded = await fault("chain", "start");
  expect(recorded.after.join()).not.toContain("(not on the chain yet)");
  await count(recorded);
  expect(isHealthy(await fault("heal"))).toBe(true);
});

test("disk, clone, handover and block faults work on containers", async () => {
  expect(await refused("rollback", "1")).toContain("`npx dstack-cluster fault save 1` makes one");
  await fault("save", "1");
  const cloned = await fault("clone", "3");
  expect(cloned.after[2]).toContain("a clone beside it");
  expect(await refused("clone", "3")).toContain(
    "node3-clone is already running; `fault heal` stops it",
  );
  expect(isHealthy(await fault("heal"))).toBe(true);
  await fault("rollback", "1");
  const old = findLeader(await fault("wipe", "2"));
  const successor = (old % 3) + 1;
  const handed = await fault("handover", String(successor));
  expect(findLeader(handed)).toBe(successor);
  await count(handed);
  expect((await fault("chain", "reorg", "1")).output).toContain("1 of 1 blocks reverted");
});

test.each(failureScripts)("the failure script %s passes", async (name) => {
  const { code, output } = await runFailureScript(name, { COMPOSE_PROJECT_NAME: project.name });
  expect(output).toContain(`Using Compose project ${project.name}.`);
  expect(output).toMatch(/PASSED: every member reads \d+ = /);
  expect(code).toBe(0);
});

test("faults that Docker cannot inject are refused with a reason", async () => {
  expect(await refused("clock", "1", "+1h")).toContain("share their host's clock");
  expect(await refused("slow", "1", "200")).toContain(
    "Docker can cut a network, but cannot slow it down",
  );
  expect(await refused("partition", "1", "--one-way")).toContain("in both directions");
  expect(await refused("lies", "1")).toContain("`npx dstack-cluster start --faults`");
});

test("fault does not touch a Compose project that is not a cluster", async () => {
  const { code, output } = await callScript("fault", ["--compose", "nowhere", "kill", "all"]);
  expect(output).toContain("the Compose project nowhere has no chain container");
  expect(code).toBe(1);
});
