/** Attestation when this node's own view is too old, or comes from its disk (protocol.md, 14.4 and 14.5). */
import type { MemberId } from "../consensus/state/ids.ts";
import type { Admission, Machine } from "../runtime/attestation.ts";
import type { AdmissionCache } from "../runtime/contract/admissionCache.ts";
import { needsWitnesses } from "../runtime/contract/chainProgress.ts";
import type { LatestView } from "../runtime/contract/contractStatus.ts";
import {
  findUnconfirmedBoot,
  listStatedBlocks,
  type ViewStatements,
} from "../runtime/contract/witnesses.ts";
import type { Block, ChainView } from "../runtime/ports.ts";
import { unverifiable } from "./quote/quote.ts";

export type WitnessOptions = {
  readonly latestView: () => LatestView | null;
  readonly admissions: Pick<AdmissionCache, "get">;
  /** Resolves with the other members' statements, and this node's own. */
  readonly fetchStatements: (view: ChainView) => Promise<ViewStatements>;
  readonly clockMs: () => number;
};

export type Witnesses = {
  /** Whether this node must ask the members before it accepts any new boot, or one on this machine. */
  areNeeded(machine?: Machine): boolean;
  /** @throws QuoteError quote.unverifiable */
  confirmAdmission(member: MemberId, machine: Machine): Promise<Admission>;
  /** The blocks that this node and the members have read, newest first; empty while this node has no view. */
  fetchStatedBlocks(): Promise<readonly Block[]>;
};

export function createWitnesses(options: WitnessOptions): Witnesses {
  const { latestView, admissions, fetchStatements, clockMs } = options;
  return {
    areNeeded(machine) {
      const latest = latestView();
      if (latest === null) return false;
      const known = machine === undefined ? latest : admissions.get(machine);
      return known === null || needsWitnesses(known, clockMs());
    },
    async confirmAdmission(member, machine) {
      const view = latestView()?.view;
      if (view === undefined) throw unconfirmed("it has no view of the contract");
      // This comes first, because the statements may confirm admissions on this node's disk.
      const statements = await fetchStatements(view);
      const admission = admissions.get(machine)?.admission;
      if (admission === undefined)
        throw unconfirmed("it does not know whether the contract allows this image and machine");
      const boot = { member, entry: { machine, admission } };
      const refusal = findUnconfirmedBoot(view, boot, statements);
      if (refusal !== null) throw unconfirmed(refusal.problem);
      return admission;
    },
    async fetchStatedBlocks() {
      const view = latestView()?.view;
      return view === undefined ? [] : listStatedBlocks(view, await fetchStatements(view));
    },
  };
}

function unconfirmed(problem: string) {
  return unverifiable(`this node cannot read the chain, and ${problem}`);
}
