import { expect, test } from "vitest";
import { bootKey, mandate, memberId, term } from "../../../../node/src/consensus/state/ids.ts";
import { service, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { createDuties } from "../../../../node/src/runtime/hosting/duties.ts";
import { decodeRequest } from "../../../../node/src/stateMachine/request.ts";
import { currentMoment, emptyStore } from "../../../../node/src/store/store.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../../http/fixture.ts";

const boot = { member: memberId(`0x${"1".repeat(40)}`), bootKey: bootKey("1".repeat(64)) };
const serving = { ...boot, term: term(2), mandate: mandate(2), isSelf: true };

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

  duties.sweep(serving);
  expect(state.reads).toBe(0);

  state.isTermApplied = true;
  duties.sweep(serving);
  expect(state.reads).toBe(1);
});

/** A leader with a service whose `POST /chores/:kind/:count` starts timers or effects. `ran` lists their numbers. */
async function createLeader() {
  const ran: number[] = [];
  const warnings: string[] = [];
  const agesMs: number[] = [];
  const state = {
    nowMs: 10_000,
    error: null as Error | null,
    numbered: 0,
    isStuck: false,
    entryCount: 0,
  };
  const nowMs = () => state.nowMs;
  const chores = service("chores", {});
  const ring = chores.timer("ring", z.int(), ({ input }) => void ran.push(input));
  const send = chores.effect("send", z.int(), async (input, { ageMs }) => {
    ran.push(input);
    agesMs.push(ageMs);
  });
  chores.command("POST /chores/:kind/:count", ({ params, at, run }) => {
    for (let left = Number(params.count); left > 0; left -= 1) {
      state.numbered += 1;
      if (params.kind === "effects") run(send, state.numbered);
      else at(params.kind === "past" ? 0 : 5_000, ring, state.numbered);
    }
  });
  const store = loneStore({ nowMs }, [chores]);
  const app = createApp({ ...fixture({ store }), services: [chores] });
  const readState = () => store.read("local", (...read) => read);
  let current = await readState();
  const unused = () => Promise.reject(new Error("the service has no secrets"));
  const duties = createDuties({
    services: [chores],
    replicated: () => ({ read: (read) => read(...current) }),
    isTermApplied: () => true,
    nowMs,
    wallMs: nowMs,
    async executeRequest(bytes) {
      state.entryCount += 1;
      if (state.isStuck) await new Promise(() => undefined);
      if (state.error !== null) throw state.error;
      const request = decodeRequest(bytes) ?? expect.unreachable();
      return await store.executeRequest(request, { aborted: false });
    },
    secrets: { current: unused, former: unused },
    shareWallet: unused,
    within: (_service, run) => run(),
    outside: (run) => run(),
    count: () => undefined,
    log: { warn: (_fields, sentence) => void warnings.push(sentence) },
  });
  return {
    ran,
    warnings,
    agesMs,
    duties,
    state,
    async start(path: string) {
      expect((await app.request(`/chores${path}`, { method: "POST" })).status).toBe(204);
    },
    async sweep() {
      current = await readState();
      duties.sweep(serving);
      await (state.isStuck ? new Promise(setImmediate) : duties.settled());
      state.nowMs += 1_000;
    },
  };
}

test("a backlog of timers is read page by page, runs in order, and hides no timer for the past", async () => {
  const { start, sweep, ran } = await createLeader();
  for (let command = 0; command < 10; command += 1) await start("/timers/500");
  await sweep();
  expect(ran).toHaveLength(4_096);
  await start("/past/1");
  await sweep();
  await sweep();
  expect(ran).toEqual(Array.from({ length: 5_001 }, (_, index) => index + 1));
});

test("a slow leader gets no more than 64 entries of a service's timers ahead of the clients' calls", async () => {
  const { start, sweep, state } = await createLeader();
  await start("/timers/500");
  state.isStuck = true;
  for (let count = 0; count < 3; count += 1) await sweep();
  expect(state.entryCount).toBe(64);
});

test("finished effects are replaced without waiting for the next sweep", async () => {
  const { start, sweep, ran } = await createLeader();
  await start("/effects/500");
  await sweep();
  expect(new Set(ran).size).toBe(500);
});

test("an effect is not repeated if only its entry has timed out, and is logged once a minute", async () => {
  const { start, sweep, ran, state, warnings } = await createLeader();
  await start("/effects/3");
  state.error = new CallError({ code: "commit.timeout", waitedMs: 1 }, "not committed in time");
  await sweep();
  await sweep();
  state.error = null;
  await sweep();
  expect(ran).toEqual([1, 2, 3]);
  expect(warnings).toHaveLength(1);
});

test.each(["command.failed", "command.refused"] as const)(
  "after %s, only the entry of an effect is retried, and the effect is listed meanwhile",
  async (code) => {
    const { start, sweep, ran, state, duties } = await createLeader();
    await start("/effects/1");
    state.error = new CallError({ code, reason: "no" }, "no");
    await sweep();
    await sweep();
    expect(duties.listFailing()).toMatchObject([{ effect: "send", reason: "done" }]);
    state.error = null;
    await sweep();
    expect([ran, state.entryCount, duties.listFailing()]).toEqual([[1], 3, []]);
  },
);

test("an effect's age counts from its command, and not from when the leader found it", async () => {
  const { start, sweep, state, agesMs } = await createLeader();
  await start("/effects/1");
  state.nowMs += 5_000;
  await sweep();
  expect(agesMs).toEqual([5_000]);
});
