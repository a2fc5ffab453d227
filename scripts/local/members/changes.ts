/** Membership changes of a running cluster. Only one change runs at a time, across all clients. */
import { setTimeout as delay } from "node:timers/promises";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { ChangeError, describeError } from "../../lib/failure.ts";
import type { Context } from "../context.ts";
import { blockDelayMs } from "../nodes.ts";
import { createNodeLogger, type WaitLimits } from "./change.ts";
import { createDepartures, type Departure, type Departures } from "./departures.ts";
import { join } from "./join.ts";
import { createOperator } from "./operator.ts";
import { addRecordedNode, requireNode } from "./recordedNodes.ts";
import { requireToken } from "./token.ts";

export type ChangeOptions = {
  /** How long to wait. The change continues after a timeout. The default is 60 s, or more with slow blocks. */
  readonly timeoutMs?: number | null | undefined;
  /** Aborted when the client no longer waits. This has the same effect as the time-out. */
  readonly abandoned?: AbortSignal | undefined;
  /** Called with a readable line for each step. */
  readonly onProgress?: ((line: string) => void) | undefined;
};

export type LeaveOptions = ChangeOptions & {
  /** For a node that is no longer a member: ends its process and removes it from the record. */
  readonly forget?: boolean;
};

/** Methods that return a promise reject with ChangeError. */
export type Changes = {
  /** @returns the new node's number, once it serves as a member */
  join(options: ChangeOptions): Promise<number>;
  leave(number: number, options: LeaveOptions): Promise<void>;
  /** Resumes node removals that were in progress when the cluster was last stopped. */
  resume(): void;
  /** Called when the cluster stops. Waiting clients get an error. */
  close(): void;
};

const defaultTimeoutMs = 60_000;

export function createChanges(context: Context): Changes {
  const stopping = new AbortController();
  const { signal } = stopping;
  const departures = createDepartures(context, signal);
  const exclusively = oneAtATime(signal);
  return {
    join: (options) =>
      exclusively("a node is joining", (setDescription) =>
        joinNode(context, options, signal, setDescription),
      ),
    leave: (number, options) =>
      exclusively(`${nodeName(number)} is leaving`, () =>
        leaveNode(context, departures, number, options),
      ),
    resume() {
      for (const { number, wallet, leaving } of context.record().nodes) {
        if (leaving && wallet !== null) departures.getOrStart(number, wallet);
      }
    },
    close: () => stopping.abort(new ChangeError("the cluster is stopping")),
  };
}

/** @param setDescription updates the change's description once more is known, such as the node's number */
type ChangeAction<Result> = (setDescription: (description: string) => void) => Promise<Result>;

function oneAtATime(signal: AbortSignal) {
  let currentChange: string | null = null;
  const aborted = rejectOnAbort(signal);
  const setDescription = (description: string) => {
    currentChange = description;
  };
  return async <Result>(description: string, action: ChangeAction<Result>): Promise<Result> => {
    if (currentChange !== null) {
      throw new ChangeError(
        `one change at a time: ${currentChange} now; try again once that has finished`,
      );
    }
    currentChange = description;
    try {
      return await Promise.race([action(setDescription), aborted]);
    } catch (error) {
      if (signal.aborted) throw signal.reason;
      throw error instanceof ChangeError
        ? error
        : new ChangeError(describeError(error), { cause: error });
    } finally {
      currentChange = null;
    }
  };
}

/** Rejects when the signal is aborted, so that waiting clients do not delay the cluster's shutdown. */
function rejectOnAbort(signal: AbortSignal): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  promise.catch(() => undefined);
  signal.addEventListener("abort", () => reject(signal.reason));
  return promise;
}

async function joinNode(
  context: Context,
  options: ChangeOptions,
  signal: AbortSignal,
  setDescription: (description: string) => void,
): Promise<number> {
  await requireToken(context);
  const number = await addRecordedNode(context);
  setDescription(`${nodeName(number)} is joining`);
  const log = createNodeLogger(number, (line) => {
    context.report(line);
    options.onProgress?.(line);
  });
  await join({ context, number, log, signal }, toWaitLimits(context, options));
  return number;
}

async function leaveNode(
  context: Context,
  departures: Departures,
  number: number,
  options: LeaveOptions,
): Promise<void> {
  const { wallet } = requireNode(context, number);
  if (wallet === null)
    throw new ChangeError(`${nodeName(number)} has no wallet yet: it is still joining`);
  if (!departures.isInProgress(number)) {
    await requireLeavable(context, number, wallet, options.forget ?? false);
  }
  const departure = departures.getOrStart(number, wallet);
  const onProgress = options.onProgress ?? (() => undefined);
  if (departure.lastText() !== "") createNodeLogger(number, onProgress)(departure.lastText());
  const unsubscribe = departure.subscribe(onProgress);
  try {
    await waitForDeparture(departure, toWaitLimits(context, options), nodeName(number));
  } finally {
    unsubscribe();
  }
}

async function waitForDeparture(
  departure: Departure,
  limits: WaitLimits,
  name: string,
): Promise<void> {
  const { timeoutMs, abandoned } = limits;
  const finished = new AbortController();
  const signal = AbortSignal.any([finished.signal, abandoned]);
  const timeout = delay(timeoutMs, "late", { signal }).catch(() => "late");
  try {
    if ((await Promise.race([departure.done, timeout])) !== "late") return;
    throw new ChangeError(
      `${name} has not left after ${timeoutMs / 1_000} s (${departure.lastText()}); the request ` +
        "remains on the chain: once the node is removed, its process is stopped too",
    );
  } finally {
    finished.abort();
  }
}

async function requireLeavable(
  context: Context,
  number: number,
  wallet: string,
  forget: boolean,
): Promise<void> {
  const operator = createOperator(context);
  const { members, pending } = await operator.membership();
  const name = nodeName(number);
  if (members.some((member) => member.wallet === wallet)) {
    const remainingMembers = members.filter(
      (member) => member.wallet !== wallet && !member.departing && !member.revoked,
    );
    if (remainingMembers.length > 0) return;
    throw new ChangeError(
      `${name} is the last remaining member; \`npx dstack-cluster stop\` stops the whole cluster`,
    );
  }
  if (forget || pending.some((member) => member.wallet === wallet)) return;
  const { standing } = await operator.node(wallet);
  throw new ChangeError(
    `${name} is not a member (its state on the contract: ${standing}); --forget stops its process and ` +
      "removes it from the record",
  );
}

function toWaitLimits(context: Context, options: ChangeOptions): WaitLimits {
  const { timeoutMs, abandoned = new AbortController().signal } = options;
  return { timeoutMs: timeoutMs ?? defaultTimeoutMs + blockDelayMs(context), abandoned };
}
