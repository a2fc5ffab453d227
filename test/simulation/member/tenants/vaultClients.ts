/** The vault's callers: some guess PINs, and one checks that each of its calls is applied once. */
import { Violation } from "../../oracle/violation.ts";
import { cover } from "../coverage.ts";
import { requireEventually } from "../eventually.ts";
import { random, sleep } from "../system/scheduler.ts";
import { lacksSpace, type Sender, send, serviceCall, type Tenants } from "./calls.ts";
import { appliedOnce } from "./invariants.ts";
import { mark } from "./marks.ts";
import { vaultUser } from "./owners.ts";

const rightPin = mark("right");

export function createDeposit(box: string, round: number) {
  return serviceCall("vault", "POST /deposit", {
    box: mark(box),
    round,
    pin: rightPin,
    secret: mark("secret"),
  });
}

/** Deposits a secret, guesses until the vault is locked, and begins again. */
export async function guessPins(tenants: Tenants, sender: Sender, box: string): Promise<void> {
  /** @returns whether the vault is locked */
  async function guess(round: number): Promise<boolean> {
    const route =
      sender.user === null || random().chance(0.3) ? "POST /guess" : "POST /guess-as-user";
    const pin = random().chance(0.1) ? rightPin : mark(`${tenants.callCount}`);
    // A user's stored responses could evict those on which `appendToLedger` relies.
    const key = sender.user === null && random().chance(0.5) ? mark(`${tenants.callCount}`) : null;
    const action = serviceCall("vault", route, { box: mark(box), round, pin }, key);
    let reply = await send(tenants, sender, action);
    // The refusal of a retry must not take the place of a guess that is still queued.
    for (let retries = 0; key !== null && retries < 3; retries += 1) {
      if ("value" in reply || reply.error.includes("vault.")) break;
      await sleep(random().integer(50, 400));
      reply = await send(tenants, sender, action);
    }
    if ("value" in reply) return false;
    if (reply.error.includes("vault.unknown"))
      throw new Violation(appliedOnce, `deposit ${round} in ${box} is gone`);
    return reply.error.includes("vault.locked");
  }

  for (let round = 1; !tenants.isOver; round += 1) {
    await sleep(random().integer(100, 500));
    if ("error" in (await send(tenants, vaultUser, createDeposit(box, round)))) continue;
    for (let isLocked = false; !isLocked && !tenants.isOver;) {
      await sleep(random().integer(50, 400));
      const guesses = Array.from({ length: random().pick([1, 1, 1, 4]) }, () => guess(round));
      isLocked = (await Promise.all(guesses)).includes(true);
      if (isLocked) cover("vault locked");
    }
  }
}

/**
 * Appends numbers to a private list, and gets the whole list back. Half of the calls are retried under an idempotency key.
 *
 * @returns a check of the final list
 */
export async function appendToLedger(tenants: Tenants): Promise<() => Promise<void>> {
  let known: readonly number[] = [];
  const refused = new Set<number>();

  /** @returns the error; null if the call was acknowledged */
  async function append(number: number, key: string | null): Promise<string | null> {
    const reply = await send(tenants, vaultUser, serviceCall("vault", "POST /ledger", number, key));
    if (key === null && lacksSpace(reply)) refused.add(number);
    if ("error" in reply) return reply.error;
    const ledger = JSON.parse(reply.value.body) as readonly number[];
    const isRight =
      ledger.at(-1) === number &&
      known.every((each, index) => ledger[index] === each) &&
      new Set(ledger).size === ledger.length &&
      !ledger.some((each) => refused.has(each));
    if (!isRight)
      throw new Violation(
        appliedOnce,
        `appending ${number} to [${known}] gave [${ledger}]; refused were [${[...refused]}]`,
      );
    known = ledger;
    return null;
  }

  while (!tenants.isOver) {
    await sleep(random().integer(100, 500));
    const number = tenants.callCount;
    const key = random().chance(0.5) ? mark(`${number}`) : null;
    for (let attemptsLeft = key === null ? 1 : 4; attemptsLeft > 0; attemptsLeft -= 1) {
      // A response may also get lost on its way to the client.
      const error = await append(number, key);
      // A stored refusal would come again, even after the operator's restriction has ended.
      if (error === null ? random().chance(0.7) : lacksSpace({ error })) break;
    }
  }
  return () => requireEventually("every tenant is served", () => append(tenants.callCount, null));
}
