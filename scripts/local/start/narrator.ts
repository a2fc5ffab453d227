/** Turns the events of a cluster's nodes into the lines that `docker compose up` shows. */

import { describeEntry, type LogEntry } from "../../lib/logLines.ts";
import { describeStep, isAboutCluster } from "../election.ts";
import type { NodeEvent } from "./nodeEvents.ts";

type Sentence = {
  readonly text: string;
  /** Sentences with the same key are repetitions. Only the first one in `quietMs` is shown. */
  readonly repeat?: { readonly key: string; readonly quietMs: number };
};

/** Docker restarts a failed node ten times, and many warnings recur for as long as their cause lasts. */
const problemQuietMs = 60_000;
const keysMax = 1_000;
const sigkillExitCode = 137;

/** @returns a function that returns the lines for an event. Most events have none. */
export function createNarrator(): (event: NodeEvent) => readonly string[] {
  const quietUntilMs = new Map<string, number>();
  /** How often each node has begun to lead or follow, or seen a problem end. A problem that returns is news again. */
  const recoveries = new Map<string, number>();

  function isRepetition({ repeat }: Sentence, timeMs: number): boolean {
    if (repeat === undefined) return false;
    if (timeMs < (quietUntilMs.get(repeat.key) ?? 0)) return true;
    if (quietUntilMs.size >= keysMax) quietUntilMs.clear();
    quietUntilMs.set(repeat.key, timeMs + repeat.quietMs);
    return false;
  }

  function describeProblem(node: string, text: string, kind = text): Sentence {
    const key = `${node} ${recoveries.get(node)} ${kind}`;
    return { text: `${node}: ${text}`, repeat: { key, quietMs: problemQuietMs } };
  }

  function describeLogEntry(node: string, entry: LogEntry): Sentence | null {
    const { level, msg, why, event, election } = entry;
    if (level === "warn" || level === "error") {
      const text = `${level === "warn" ? "warning" : "error"}: ${why ?? describeWarning(entry)}`;
      return describeProblem(node, text, String(why ?? msg));
    }
    if (typeof election === "string") return describeElection(node, election, entry);
    if (event === "following" || event === "became-leader" || event === "resolved") {
      recoveries.set(node, (recoveries.get(node) ?? 0) + 1);
    }
    const text = describeProgress(entry);
    return text === null ? null : { text: `${node}: ${text}` };
  }

  function describe(event: NodeEvent): Sentence | null {
    switch (event.kind) {
      case "log":
        return describeLogEntry(event.node, event.entry);
      case "exit":
        return describeProblem(event.node, describeExit(event.code, event.stderr));
      case "unreadable":
        return describeProblem(event.node, `its log cannot be shown here: ${event.reason}`);
      default:
        return event satisfies never;
    }
  }

  return (event) => {
    const sentence = describe(event);
    if (sentence === null || isRepetition(sentence, event.timeMs)) return [];
    const timeOfDay = new Date(event.timeMs).toISOString().slice(11, 19);
    const [first, ...rest] = sentence.text.split("\n");
    const indent = " ".repeat(timeOfDay.length + 3);
    return [`${timeOfDay} ${first}`, ...rest.map((line) => `${indent}${line}`)];
  };
}

/** The fields of a `fault` are shown like the line's own, and not as JSON. */
function describeWarning({ node, slot, fault, ...fields }: LogEntry): string {
  const faultFields = typeof fault === "string" ? { fault } : (fault as object | undefined);
  return describeEntry({ ...faultFields, ...fields });
}

function describeProgress(entry: LogEntry): string | null {
  const { event, msg, wallet, tokenId, leader, leaderName, rejoined, waitingFor } = entry;
  switch (event) {
    case "key-derived":
      return shortenHex(`derived its key from dstack: wallet ${wallet}`);
    case "quoted":
      return "got its attestation quote";
    case "registered":
      return `registered with membership token ${tokenId}`;
    case "resolved":
      return String(msg);
    case "became-leader":
      return "leads, and serves writes";
    case "following":
      return shortenHex(
        `${rejoined ? "has rejoined, and follows" : "follows"} ${leaderName ?? leader}`,
      );
    default:
      return waitingFor === undefined ? null : `waiting for ${waitingFor}`;
  }
}

function describeElection(member: string, event: string, entry: LogEntry): Sentence | null {
  const { msg, mandate, tokenId, leaderName } = entry;
  // The founding members' registrations have been shown, and a `new-leader` line follows each recorded election.
  if ((event === "joined" && Number(mandate) <= 1) || event === "recorded") return null;
  const text = shortenHex(describeStep({ member, event, message: String(msg) }));
  if (!isAboutCluster(event) && event !== "unrecorded") return { text };
  // A member that was paused reports the same event much later.
  const key = `${event} ${mandate} ${tokenId ?? leaderName}`;
  return { text, repeat: { key, quietMs: Number.POSITIVE_INFINITY } };
}

function describeExit(code: number, stderr: string): string {
  if (code === 0) return "stopped";
  const hint = code === sigkillExitCode ? ": it was killed, perhaps for lack of memory" : "";
  return `error: exited with code ${code}${hint}\n${stderr}`.trimEnd();
}

function shortenHex(text: string): string {
  return text.replaceAll(/\b(0x[\da-f]{4})[\da-f]{32,}([\da-f]{4})\b/g, "$1…$2");
}
