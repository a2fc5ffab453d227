/**
 * Checks whether a concurrent history is linearizable.
 *
 * This is Wing & Gong's search ("Testing and verifying concurrent objects", 1993) in Lowe's iterative form, which
 * memoises pairs of linearized operations and state ("Testing for linearizability", 2017), as porcupine does. It works
 * for any model. It is exponential at worst, but fast if outputs determine the state.
 */

export type Model<State, Input, Output> = {
  readonly initial: State;
  /** The next state, or null if this state cannot give this output. */
  apply(state: State, input: Input, output: Output | null): State | null;
  /** Equal states have equal keys. */
  stateKey(state: State): string | number;
};

/**
 * If there was no response, `output` is null and `returned` is infinite: the operation may or may not have taken
 * effect.
 */
export type Operation<Input, Output> = {
  readonly input: Input;
  readonly output: Output | null;
  /**
   * The time of invocation, on any clock that the whole history shares. No two invocation or return times are equal.
   */
  readonly invoked: number;
  readonly returned: number;
};

export type Verdict =
  | { readonly linearizable: true }
  /**
   * `placed` is the largest number of operations that could be linearized, and `stuckAt` is the operation that then
   * could not be.
   */
  | { readonly linearizable: false; readonly placed: number; readonly stuckAt: number };

/** A call or a return, in a list ordered by time. */
type HistoryEvent = {
  readonly operation: number;
  /** The matching return; null for the return itself. */
  readonly match: HistoryEvent | null;
  next: HistoryEvent | null;
  previous: HistoryEvent | null;
};

export function checkLinearizable<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
): Verdict {
  const head = buildEventList(operations);
  const visited = createVisitedSet(operations.length);
  const placed: { readonly call: HistoryEvent; readonly state: State }[] = [];
  let remaining = operations.filter(({ returned }) => returned !== Number.POSITIVE_INFINITY).length;
  let state = model.initial;
  let event = head.next;
  let best = { placed: 0, stuckAt: -1 };

  while (remaining > 0) {
    if (event === null) return { linearizable: false, ...best };
    if (event.match !== null) {
      const operation = operations[event.operation] as Operation<Input, Output>;
      const after = model.apply(state, operation.input, operation.output);
      if (after !== null && visited.addIfNew(event.operation, model.stateKey(after))) {
        placed.push({ call: event, state });
        state = after;
        if (operation.returned !== Number.POSITIVE_INFINITY) remaining -= 1;
        lift(event);
        event = head.next;
        continue;
      }
      event = event.next;
      continue;
    }
    // This operation returned before it could be linearized, so backtrack: the last choice was wrong.
    if (placed.length > best.placed || best.stuckAt < 0) {
      best = { placed: placed.length, stuckAt: event.operation };
    }
    const last = placed.pop();
    if (last === undefined) return { linearizable: false, ...best };
    state = last.state;
    visited.remove(last.call.operation);
    const { returned } = operations[last.call.operation] as Operation<Input, Output>;
    if (returned !== Number.POSITIVE_INFINITY) remaining += 1;
    unlift(last.call);
    event = last.call.next;
  }
  return { linearizable: true };
}

function buildEventList(operations: readonly Operation<unknown, unknown>[]): HistoryEvent {
  const timedEvents: { readonly at: number; readonly end: HistoryEvent }[] = [];
  operations.forEach(({ invoked, returned }, operation) => {
    const returnEvent: HistoryEvent = { operation, match: null, next: null, previous: null };
    const call: HistoryEvent = { operation, match: returnEvent, next: null, previous: null };
    timedEvents.push({ at: invoked, end: call }, { at: returned, end: returnEvent });
  });
  timedEvents.sort((a, b) => (a.at === b.at ? 0 : a.at - b.at));
  const head: HistoryEvent = { operation: -1, match: null, next: null, previous: null };
  let last = head;
  for (const { end } of timedEvents) {
    last.next = end;
    end.previous = last;
    last = end;
  }
  return head;
}

/** Takes a call and its return out of the list. They keep their neighbours for `unlift`. */
function lift(call: HistoryEvent): void {
  detach(call);
  if (call.match !== null) detach(call.match);
}

function detach(event: HistoryEvent): void {
  if (event.previous !== null) event.previous.next = event.next;
  if (event.next !== null) event.next.previous = event.previous;
}

function unlift(call: HistoryEvent): void {
  if (call.match !== null) attach(call.match);
  attach(call);
}

function attach(event: HistoryEvent): void {
  if (event.previous !== null) event.previous.next = event;
  if (event.next !== null) event.next.previous = event;
}

/** Remembers which pairs of (set of linearized operations, state) were tried, indexed by a hash of the set. */
function createVisitedSet(operationCount: number) {
  const words = new Uint32Array(Math.ceil(operationCount / 32));
  const tried = new Map<string, Uint32Array[]>();
  let hash = 0;

  function flip(operation: number): void {
    const wordIndex = operation >> 5;
    words[wordIndex] = (words[wordIndex] ?? 0) ^ (1 << (operation & 31));
    hash ^= hashOperation(operation);
  }

  return {
    /**
     * Adds `operation` to the set. If the resulting set and state were tried before, removes it again and returns
     * false.
     */
    addIfNew(operation: number, stateKey: string | number): boolean {
      flip(operation);
      const key = `${hash} ${stateKey}`;
      const sets = tried.get(key) ?? [];
      if (sets.some((set) => set.every((word, wordIndex) => word === words[wordIndex]))) {
        flip(operation);
        return false;
      }
      tried.set(key, [...sets, words.slice()]);
      return true;
    },
    remove: flip,
  };
}

/** A fixed random-looking word for each operation (Zobrist hashing). */
function hashOperation(operation: number): number {
  let word = Math.imul(operation + 1, 0x9e3779b1);
  word = Math.imul(word ^ (word >>> 15), 0x85ebca6b);
  return word ^ (word >>> 13);
}
