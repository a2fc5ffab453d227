import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { guardService } from "../../../../node/src/http/load/guard.ts";
import type { CommandResult } from "../../../../node/src/runtime/api/storeAccess.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import type { CallFault } from "../../../../node/src/runtime/ports.ts";
import { commandBytesMax } from "../../../../node/src/stateMachine/limits.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";

/** Every wait is too long, and every call is an interval of its own. So each call that counts narrows the window. */
const limits = { callsMin: 1, callsInitial: 10, callsMax: 10, targetMs: -1, intervalMs: 0 };
const request = { service: "any", command: "", idempotencyKey: null, caller: null };

async function limitAfterFault(fault: CallFault): Promise<number> {
  const fails: Partial<NodeApi> = {
    command: () => Promise.reject(new CallError(fault, "as the test says")),
  };
  const { service, writes } = guardService(fails as NodeApi, limits);
  await expect(service.command(request, true)).rejects.toMatchObject({ fault });
  return writes.allowed();
}

test.each<[CallFault]>([[{ code: "leader.lost" }], [{ code: "leader.unknown" }]])(
  "a call that fails because there is no leader does not lower the concurrency limit: $code",
  async (fault) => {
    expect(await limitAfterFault(fault)).toBe(limits.callsInitial);
  },
);

test.each<[CallFault]>([
  [{ code: "commit.timeout", waitedMs: 5_000 }],
  [{ code: "overloaded", retryAfterMs: 1_000 }],
])(
  "a call that timed out or reached an overloaded leader lowers the concurrency limit: $code",
  async (fault) => {
    expect(await limitAfterFault(fault)).toBe(8);
  },
);

test.each([
  [true, limits.callsInitial],
  [false, 8],
])(
  "a slow successful call lowers the concurrency limit unless there was an election: %s",
  async (wasLeaderless, allowed) => {
    const slow: Partial<NodeApi> = {
      command: async () => ({ index: 1, term: term(1), result: "" }),
      wasLeaderlessSince: () => wasLeaderless,
    };
    const { service, writes } = guardService(slow as NodeApi, limits);
    await service.command(request, true);
    expect(writes.allowed()).toBe(allowed);
  },
);

test("proof requests have their own concurrency limit, separate from reads", async () => {
  expect(await countAdmitted("proof", (service) => service.proof(toBytes("a")))).toBe(32);
});

/** How many of 2,000 calls that never end were admitted, while reads go on. */
async function countAdmitted(
  name: "proof",
  call: (service: NodeApi) => Promise<unknown>,
): Promise<number> {
  const { promise: never } = Promise.withResolvers<never>();
  let started = 0;
  const slowly = () => {
    started += 1;
    return never;
  };
  const slow: Partial<NodeApi> = { [name]: slowly, query: async () => 1 as never };
  const { service } = guardService(slow as NodeApi);
  const calls = Array.from({ length: 2_000 }, () => call(service));
  await expect(Promise.race(calls)).rejects.toMatchObject({ fault: { code: "overloaded" } });
  await expect(service.query("linearizable", () => 0)).resolves.toBe(1);
  return started;
}

test("writes in flight are limited by their bytes, and reads continue meanwhile", async () => {
  const { promise, resolve } = Promise.withResolvers<CommandResult>();
  const stalled: Partial<NodeApi> = {
    command: () => promise,
    proof: () => Promise.reject("asked"),
  };
  const { service } = guardService(stalled as NodeApi);
  const large = { ...request, command: "x".repeat(commandBytesMax) };
  const admitted = Array.from({ length: 64 }, () => service.command(large, true));
  await expect(service.command(large, true)).rejects.toMatchObject({
    fault: { code: "overloaded" },
  });
  await expect(service.proof(toBytes("a"))).rejects.toBe("asked");
  resolve({ index: 1, term: term(1), result: "" });
  await Promise.all(admitted);
  await expect(service.command(large, true)).resolves.toMatchObject({ index: 1 });
});
