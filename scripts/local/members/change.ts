/** The context of every change of the members. */

import { nodeName } from "../../target/addresses.ts";
import type { Context } from "../context.ts";

export type Change = {
  readonly context: Context;
  /** The number of the node that joins or leaves. */
  readonly number: number;
  /** Reports progress to people. */
  readonly say: (line: string) => void;
  /** Aborted when the cluster stops. */
  readonly signal: AbortSignal;
};

/** How long the client that asked for a change waits for it. */
export type WaitLimits = {
  readonly timeoutMs: number;
  /** Aborted when the client no longer waits. */
  readonly abandoned: AbortSignal;
};

/** Interval between questions to nodes and the contract. */
export const askAgainMs = 200;

/** Reports lines about one node, and leaves out a repeated one. */
export function linesAbout(number: number, say: (line: string) => void): (text: string) => void {
  let last = "";
  return (text) => {
    if (text !== last) say(`${nodeName(number).padEnd(10)} ${text}`);
    last = text;
  };
}

/** The process that serves the guest agent of a node that joined later. */
export function agentServiceOf(number: number): string {
  return `agent${number}`;
}
