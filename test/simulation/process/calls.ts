/** The clients' calls in progress at one process, answered by the same rules as in the node's runtime. */

import type { Appended, Declined, ReadReady } from "../../../node/src/consensus/effect.ts";
import type { Ticket } from "../../../node/src/consensus/input.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import type { Term } from "../../../node/src/consensus/state/ids.ts";
import type { Outcome } from "../../../node/src/stateMachine/outcome.ts";

export type CallResult =
  | {
      readonly kind: "applied";
      readonly index: number;
      readonly term: Term;
      /** The service's response, one character per byte. */
      readonly result: string;
    }
  | { readonly kind: "readable"; readonly index: number; readonly term: Term }
  /** Definite: the command did not happen, and will not. */
  | { readonly kind: "declined" }
  | { readonly kind: "refused" };
export type Reply = (result: CallResult) => void;

export type Calls = {
  open(reply: Reply): Ticket;
  /** Runs `ready` once `index` has been applied. */
  whenApplied(index: number, ready: () => void): void;
  onAppended(effect: Appended): void;
  onDeclined(effect: Declined): void;
  onReadReady(effect: ReadReady): void;
  onOutcome(entry: Entry, outcome: Outcome | null): void;
  onApplied(index: number): void;
};

type Placed = { readonly term: Term; readonly reply: Reply };

export function createCalls(): Calls {
  let lastTicket = 0;
  let appliedIndex = 0;
  const open = new Map<Ticket, Reply>();
  const placed = new Map<number, Placed>();
  let applying: { readonly index: number; readonly ready: () => void }[] = [];

  function close(ticket: Ticket): Reply | undefined {
    const reply = open.get(ticket);
    open.delete(ticket);
    return reply;
  }

  return {
    open(reply) {
      lastTicket += 1;
      open.set(lastTicket, reply);
      return lastTicket;
    },
    whenApplied(index, ready) {
      if (index <= appliedIndex) ready();
      else applying.push({ index, ready });
    },
    onAppended({ tickets, firstIndex, term }) {
      tickets.forEach((ticket, offset) => {
        const reply = close(ticket);
        placed.get(firstIndex + offset)?.reply({ kind: "declined" });
        if (reply !== undefined) placed.set(firstIndex + offset, { term, reply });
      });
    },
    onDeclined({ tickets }) {
      for (const ticket of tickets) close(ticket)?.({ kind: "declined" });
    },
    onReadReady({ tickets, index, term }) {
      for (const ticket of tickets) close(ticket)?.({ kind: "readable", index, term });
    },
    onOutcome(entry, outcome) {
      const call = placed.get(entry.index);
      if (call === undefined) return;
      placed.delete(entry.index);
      // Committed, but the response is lost. The client gets it by retrying.
      if (call.term === entry.term && outcome === null) return;
      call.reply(call.term === entry.term && outcome !== null ? outcome : { kind: "declined" });
    },
    onApplied(index) {
      appliedIndex = index;
      const ready = applying.filter((waiting) => waiting.index <= index);
      applying = applying.filter((waiting) => waiting.index > index);
      for (const waiting of ready) waiting.ready();
    },
  };
}
