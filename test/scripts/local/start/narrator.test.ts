import { expect, test } from "vitest";
import { createNarrator } from "../../../../scripts/local/start/narrator.ts";
import type { NodeEvent } from "../../../../scripts/local/start/nodeEvents.ts";

function logged(node: string, fields: object, timeMs = 0): NodeEvent {
  return { kind: "log", node, timeMs, entry: { level: "info", msg: "a message", ...fields } };
}

function exited(code: number, stderr = "", timeMs = 0): NodeEvent {
  return { kind: "exit", node: "node1", timeMs, code, stderr };
}

/** The lines without their times. */
function narrate(...events: readonly NodeEvent[]): readonly string[] {
  return events.flatMap(createNarrator()).map((line) => line.slice("00:00:00 ".length));
}

test("a start reads as key, quote, registration and leadership, and other lines are left out", () => {
  expect(
    narrate(
      logged("node1", { msg: "starting" }),
      logged("node1", { event: "key-derived", wallet: `0x1234${"0".repeat(32)}abcd` }),
      logged("node1", { event: "quoted" }),
      logged("node1", { waitingFor: "a membership token" }),
      logged("node1", { event: "registered", tokenId: "7" }),
      logged("node1", { election: "joined", mandate: 1 }),
      logged("node1", { event: "became-leader" }),
    ),
  ).toEqual([
    "node1: derived its key from dstack: wallet 0x1234…abcd",
    "node1: got its attestation quote",
    "node1: waiting for a membership token",
    "node1: registered with membership token 7",
    "node1: leads, and serves writes",
  ]);
});

test("a failover shows each member's vote, each new leader once, and the return", () => {
  const vote = { election: "voted", msg: "voted no confidence in node1" };
  const won = { election: "new-leader", mandate: 2, leaderName: "node2", msg: "node2 won" };
  expect(
    narrate(
      logged("node2", vote),
      logged("node3", vote),
      logged("node2", won),
      logged("node3", won, 3_600_000),
      logged("node1", { event: "following", leaderName: "node2", rejoined: true }),
      logged("node3", { ...won, mandate: 4 }),
    ),
  ).toEqual([
    "node2: voted no confidence in node1",
    "node3: voted no confidence in node1",
    "node2 won",
    "node1: has rejoined, and follows node2",
    "node2 won",
  ]);
});

test("a warning is shown with its fields, at most once a minute for each node", () => {
  const warn = (node: string, ms: number) =>
    logged(node, { level: "warn", node, fault: { ms } }, ms);
  expect(
    narrate(warn("node1", 0), warn("node2", 1), warn("node1", 2), warn("node1", 60_000)),
  ).toEqual([
    "node1: warning: a message (ms: 0)",
    "node2: warning: a message (ms: 1)",
    "node1: warning: a message (ms: 60000)",
  ]);
});

test("a node that keeps failing shows each reason once", () => {
  expect(narrate(exited(2, "bad\nquota"), exited(2, "bad\nquota"), exited(2, "port"))).toEqual([
    "node1: error: exited with code 2",
    "  bad",
    "  quota",
    "node1: error: exited with code 2",
    "  port",
  ]);
});

test("a failure is shown again if the node has recovered in between", () => {
  const killed = expect.stringContaining("137: it was killed");
  const recovered = logged("node1", { event: "following", leaderName: "node2" });
  expect(narrate(exited(137), recovered, exited(137))).toEqual([
    killed,
    "node1: follows node2",
    killed,
  ]);
});

test("the end of a problem is shown, and so is its return", () => {
  const lost = logged("node1", { level: "warn", msg: "the chain is away" });
  const back = logged("node1", { event: "resolved", msg: "the chain is back" });
  expect(narrate(lost, lost, back, lost)).toEqual([
    "node1: warning: the chain is away",
    "node1: the chain is back",
    "node1: warning: the chain is away",
  ]);
});

test("a crash shows its stack, and a clean stop is not an error", () => {
  const crash = logged("node1", { level: "error", exitCode: 1, why: "Error: boom\nat main" });
  expect(narrate(crash, exited(0, "noise"))).toEqual([
    "node1: error: Error: boom",
    "  at main",
    "node1: stopped",
  ]);
});
