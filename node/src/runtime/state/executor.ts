/**
 * Executes clients' requests on the active leader, for as long as one turn of the event loop allows.
 *
 * This is where only the elected leader may change the state: any other member executes nothing, and `onPropose` then
 * declines the requests. stateMachine/stateMachine.ts turns a request into writes. Next, consensus/replication/replicate.ts
 * sends those to the followers.
 *
 * A request that takes longer, such as the deletion of a million keys, continues in the next turn. Later requests wait
 * behind it, but reads and the members' messages do not. The same applies while a request waits for a value on the
 * disk.
 */

import type { Propose, Ticket } from "../../consensus/input.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import type { UnloggedFault } from "../../stateMachine/outcome.ts";
import type { Proposed, StateMachine } from "../../stateMachine/stateMachine.ts";
import type { EntryPosition } from "../../stateMachine/transaction.ts";
import { finish, type Steps, type Task } from "../../store/steps.ts";
import { runTasks } from "../hosting/deadline.ts";
import type { ProposedRequests } from "../intake.ts";
import { clientMsMax } from "../lib/clientWork.ts";

/** @param until the first command cannot go on before this resolves */
export type PutBack = (commands: ProposedRequests["commands"], until: Promise<void> | null) => void;

/** Called for a command that gets no entry, for example because its caller may not execute it. */
export type OnDenied = (ticket: Ticket, fault: UnloggedFault) => void;

/**
 * Returns the requests' writes in the form that the core appends. On other members the core declines them.
 *
 * @param putBack gets the requests that this turn has no time for; without it there is no limit
 */
export type Executor = (
  requests: ProposedRequests,
  replica: Replica,
  onDenied: OnDenied,
  putBack?: PutBack,
) => Propose;

type Execution = {
  readonly ticket: Ticket;
  /**
   * The log position of the request's entry. It changes when the core appends an entry of its own between two turns.
   */
  readonly position: { -readonly [Name in keyof EntryPosition]: EntryPosition[Name] };
  readonly steps: Steps<Proposed>;
  /** Set until the value that the next step needs is loaded. */
  loading: Promise<void> | null;
};

const emptyPayload = new Uint8Array();

export function createExecutor(machine: StateMachine, turnMs = clientMsMax): Executor {
  /**
   * The request that was put back half executed. It is dropped if another request comes first, which means that its
   * caller has given up.
   */
  let paused: Execution | null = null;

  function startOrResume(
    { ticket, payload }: ProposedRequests["commands"][number],
    position: EntryPosition,
  ): Execution {
    const previous = paused;
    paused = null;
    if (previous?.ticket !== ticket || previous.position.term !== position.term) {
      return {
        ticket,
        position,
        steps: machine.proposeInSteps(payload, position),
        loading: null,
      };
    }
    Object.assign(previous.position, position);
    return previous;
  }

  function* execute(
    ...[requests, { leadership, log }, onDenied, putBack]: Parameters<Executor>
  ): Generator<Task, Propose, void> {
    if (leadership?.stage !== "active") {
      paused = null;
      const declined = requests.commands.map(({ ticket }) => ({ ticket, payload: emptyPayload }));
      return { ...requests, commands: declined };
    }
    const commands: Propose["commands"][number][] = [];
    const endMs = performance.now() + turnMs;
    const isTurnOver = () => putBack !== undefined && performance.now() >= endMs;
    let executedCount = 0;
    for (const request of requests.commands) {
      if (executedCount > 0 && isTurnOver()) break;
      const index = log.last.index + 1 + commands.length;
      const execution = startOrResume(request, {
        index,
        term: leadership.term,
        timeMs: requests.wallMs,
      });
      const proposed =
        putBack === undefined ? finish(execution.steps) : yield* advance(execution, isTurnOver);
      if (proposed === null) {
        paused = execution;
        break;
      }
      executedCount += 1;
      if (proposed.payload === null) onDenied(request.ticket, proposed.fault);
      else commands.push({ ticket: request.ticket, payload: proposed.payload });
    }
    if (executedCount < requests.commands.length)
      putBack?.(requests.commands.slice(executedCount), paused?.loading ?? null);
    return { ...requests, commands };
  }

  return (...batch) => runTasks(execute(...batch));
}

/** @returns null if the turn is over, or the request has to wait for the disk */
function* advance(
  execution: Execution,
  isTurnOver: () => boolean,
): Generator<Task, Proposed | null, void> {
  while (execution.loading === null) {
    const next = execution.steps.next();
    if (next.done === true) return next.value;
    if (next.value instanceof Promise) {
      execution.loading = next.value.then(() => {
        execution.loading = null;
      });
    } else if (typeof next.value === "object") yield next.value;
    else if (isTurnOver()) break;
  }
  return null;
}
