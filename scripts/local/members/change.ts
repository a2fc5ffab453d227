/** The context of a membership change. */

import { nodeName } from "../../clusterAccess/addresses.ts";
import type { Context } from "../context.ts";

export type MemberChange = {
  readonly context: Context;
  /** The number of the node that joins or leaves. */
  readonly number: number;
  /** Reports a progress message. */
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

/** Creates a logger for messages about one node. It skips a message that repeats the previous one. */
export function createNodeLogger(
  number: number,
  log: (line: string) => void,
): (text: string) => void {
  let lastText = "";
  return (text) => {
    if (text !== lastText) log(`${nodeName(number).padEnd(10)} ${text}`);
    lastText = text;
  };
}

/** The name of the process that serves the guest agent of a node that joined later. */
export function agentServiceName(number: number): string {
  return `agent${number}`;
}
