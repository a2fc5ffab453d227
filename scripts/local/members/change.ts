/** The context of every change of the members. */

import { nodeName } from "../../target/addresses.ts";
import type { Context } from "../context.ts";

export type MemberChange = {
  readonly context: Context;
  /** The number of the node that joins or leaves. */
  readonly number: number;
  /** Reports progress to people. */
  readonly log: (line: string) => void;
  /** Aborted when the cluster stops. */
  readonly signal: AbortSignal;
};

/** How long the client that asked for a change waits for it. */
export type WaitLimits = {
  readonly timeoutMs: number;
  /** Aborted when the client no longer waits. */
  readonly abandoned: AbortSignal;
};

/** Interval at which nodes and the contract are polled. */
export const pollIntervalMs = 200;

/** Reports lines about one node, and leaves out a repeated one. */
export function createNodeLogger(
  number: number,
  log: (line: string) => void,
): (text: string) => void {
  let last = "";
  return (text) => {
    if (text !== last) log(`${nodeName(number).padEnd(10)} ${text}`);
    last = text;
  };
}

/** The process that serves the guest agent of a node that joined later. */
export function agentServiceName(number: number): string {
  return `agent${number}`;
}
