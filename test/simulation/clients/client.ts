/**
 * A client makes one call at a time, at any member, and keeps its key until it knows the outcome.
 *
 * After a definite refusal with no doubtful attempt before it, it sometimes gives up. Such a command must never have
 * happened.
 */

import type { Term } from "../../../node/src/consensus/state/ids.ts";
import type { Operation } from "../../../scripts/lab/chaos/judge/linearizability.ts";
import type { Random } from "../../../scripts/lib/random.ts";

export type CallResponse<Output> =
  | {
      readonly kind: "value";
      readonly value: Output;
      readonly index: number;
      readonly term: Term;
    }
  | { readonly kind: "declined" }
  /** The service refused the call, and would refuse it again. */
  | { readonly kind: "refused" };

type Settled<Output> = Exclude<CallResponse<Output>, { kind: "declined" }>;

/** The next call. Calls without a key are not retried: it does not matter if they never happened. */
export type NextCall<Input> = { readonly input: Input; readonly key: string | null };

/** Sends a call to a member. `reply` is called at most once. */
export type Submit<Input, Output> = (call: {
  readonly site: number;
  readonly operation: Input;
  readonly key: string | null;
  readonly reply: (response: CallResponse<Output>) => void;
}) => void;

export type ClientOptions<Input, Output> = {
  /** The sites that it may call; never empty. */
  readonly sites: () => readonly number[];
  readonly thinkMs: () => number;
  readonly patienceMs: number;
  readonly random: Random;
  /** @param call the number of the call, from 1 */
  readonly draw: (call: number) => NextCall<Input>;
  readonly submit: Submit<Input, Output>;
  readonly after: (delayMs: number, run: () => void) => void;
  /** Orders events: each value is returned only once. */
  readonly moment: () => number;
  /** Called for each response, even if it comes too late. */
  readonly told: (key: string | null, response: CallResponse<Output>) => void;
  readonly answered: (input: Input, response: Settled<Output>) => void;
};

export type Client<Input = unknown, Output = unknown> = {
  start(): void;
  /** Makes no new calls. A call in progress continues until its outcome is known. */
  stop(): void;
  busy(): boolean;
  completed(): number;
  history(): readonly Operation<Input, Output>[];
  /** Keys of commands that were refused for good. */
  refusedKeys(): readonly string[];
};

type Attempt<Input> = NextCall<Input> & {
  readonly invoked: number;
  doubtful: boolean;
  settled: boolean;
};

export function createClient<Input, Output>(
  options: ClientOptions<Input, Output>,
): Client<Input, Output> {
  const { sites, thinkMs, patienceMs, random, after, moment } = options;
  const history: Operation<Input, Output>[] = [];
  const refusedKeys: string[] = [];
  let current: Attempt<Input> | null = null;
  let stopped = false;
  let calls = 0;
  const thenAfter = (thinks: number, run: () => void) =>
    after(thinks * thinkMs() * random.float(), run);

  function next(): void {
    current = null;
    if (stopped) return;
    calls += 1;
    current = { ...options.draw(calls), invoked: moment(), doubtful: false, settled: false };
    attempt(current);
  }

  function attempt(call: Attempt<Input>): void {
    let answered = false;
    options.submit({
      site: random.pick(sites()),
      operation: call.input,
      key: call.key,
      reply(response) {
        options.told(call.key, response);
        if (answered || call.settled) return;
        answered = true;
        if (response.kind === "declined") onDeclined(call);
        else settle(call, response);
      },
    });
    after(patienceMs, () => {
      if (answered || call.settled) return;
      answered = true;
      call.doubtful = true;
      if (call.key === null) finishCall(call);
      else attempt(call);
    });
  }

  function settle(call: Attempt<Input>, response: Settled<Output>): void {
    const { input, invoked } = call;
    if (response.kind === "value") {
      history.push({ input, output: response.value, invoked, returned: moment() });
    }
    options.answered(input, response);
    finishCall(call);
  }

  function onDeclined(call: Attempt<Input>): void {
    const givesUp = !call.doubtful && random.chance(0.3);
    if (givesUp && call.key !== null) refusedKeys.push(call.key);
    if (givesUp || call.key === null) finishCall(call);
    else thenAfter(1, () => attempt(call));
  }

  function finishCall(call: Attempt<Input>): void {
    call.settled = true;
    thenAfter(2, next);
  }

  return {
    start: () => thenAfter(1, next),
    stop() {
      stopped = true;
    },
    busy: () => current !== null && !current.settled,
    completed: () => history.length,
    history: () => (current === null ? history : [...history, ...toPendingOperations(current)]),
    refusedKeys: () => refusedKeys,
  };
}

/** An unanswered command may have happened or not. An unanswered read does not matter. */
function toPendingOperations<Input>({
  input,
  key,
  invoked,
  settled,
}: Attempt<Input>): readonly Operation<Input, never>[] {
  if (settled || key === null) return [];
  return [{ input, output: null, invoked, returned: Number.POSITIVE_INFINITY }];
}
