import { expect, test } from "vitest";
import { bootKey, mandate, memberId, term } from "../../../../node/src/consensus/state/ids.ts";
import { createDuties } from "../../../../node/src/runtime/hosting/duties.ts";
import { currentMoment, emptyStore } from "../../../../node/src/store/store.ts";

test("a new leader checks for pending effects only after applying the earlier terms' entries, which may have completed them", () => {
  const store = emptyStore();
  const state = { isTermApplied: false, reads: 0 };
  const unused = () => Promise.reject(new Error("the store has no duties"));
  const duties = createDuties({
    services: [],
    replicated: () => ({
      read(read) {
        state.reads += 1;
        return read(store, currentMoment(store), () => null);
      },
    }),
    isTermApplied: () => state.isTermApplied,
    nowMs: () => 0,
    wallMs: () => 0,
    executeRequest: unused,
    secrets: { current: unused, former: unused },
    shareWallet: unused,
    within: (_service, run) => run(),
    outside: (run) => run(),
    count: () => undefined,
    log: { warn: () => undefined },
  });
  const boot = { member: memberId(`0x${"1".repeat(40)}`), bootKey: bootKey("1".repeat(64)) };
  const serving = { ...boot, term: term(2), mandate: mandate(2), isSelf: true };

  duties.sweep(serving);
  expect(state.reads).toBe(0);

  state.isTermApplied = true;
  duties.sweep(serving);
  expect(state.reads).toBe(1);
});
