/**
 * Checks passwords, at some 50 ms of a core each. Guessing must not keep others from signing in.
 *
 * Checks take turns, and a wrong password is reported late, one after another. So most guesses from one address wait
 * for that report, and few for a check. Once a user's password was right here, checking it costs next to nothing until
 * it changes. So a flood of guesses at `root` soon no longer delays whoever knows the password.
 */
import { createHmac, randomBytes, scrypt, timingSafeEqual } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { createFairQueue } from "../load/fairQueue.ts";
import type { Call } from "./context.ts";

export type Credentials = { readonly name: string; readonly password: string };

const derive = promisify<string, Buffer, number, Buffer>(scrypt);
const hashBytes = 32;
/** Longest name and password together, because they are held until their turn. */
const lengthMax = 1_024;
const inTurn = createFairQueue(2_000);
/** Pause before a check that costs nothing: at most 500 guesses a second. */
const guessMs = 2;
/** Delay before a wrong password is reported, also for cheap checks, and between reports for one name and address. */
const wrongMs = 250;
/** Longest delay, for the last of many guesses. */
const wrongMsMax = 15_000;
/** When the last report for each name and address is due. */
const wrong = new Map<string, number>();

/** The users who signed in here, each with a MAC of the right password. */
const proven = new Map<string, { readonly kept: string; readonly mark: Buffer }>();
const markSecret = randomBytes(32);

/** The stored form of a password: hashed and salted. */
export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(16);
  const hash = await derive(password, salt, hashBytes);
  return `scrypt:${salt.toString("hex")}:${hash.toString("hex")}`;
}

/** @throws EtcdError requestTooLarge; CallError overloaded */
export function hashGiven(call: Call, given: Credentials): Promise<string> {
  const { name, password } = bounded(given);
  return inTurn({ ...call, name }, () => hashPassword(password));
}

/**
 * @param kept null if there is no such user, which takes as long as a wrong password
 * @throws EtcdError requestTooLarge; CallError overloaded
 */
export async function isPassword(
  call: Call,
  given: Credentials,
  kept: string | null,
): Promise<boolean> {
  const { name, password } = bounded(given);
  const soonestMs = performance.now() + wrongMs;
  // Made-up names share one turn; otherwise they would have most of the turns.
  const asker = { ...call, name: kept === null ? "" : name };
  const isRight = await inTurn(asker, () => check(name, password, kept ?? ""));
  if (!isRight) await holdBack(`${call.address} ${name}`, soonestMs);
  return isRight;
}

async function holdBack(guesser: string, soonestMs: number): Promise<void> {
  const nowMs = performance.now();
  const turnMs = Math.max(soonestMs, (wrong.get(guesser) ?? 0) + wrongMs);
  const toldMs = Math.min(turnMs, nowMs + wrongMsMax);
  wrong.set(guesser, toldMs);
  await pause(Math.max(0, toldMs - nowMs), undefined, { ref: false });
  if (wrong.get(guesser) === toldMs) wrong.delete(guesser);
}

async function check(name: string, password: string, kept: string): Promise<boolean> {
  const mark = createHmac("sha256", markSecret).update(password).digest();
  const known = proven.get(name);
  if (known?.kept === kept) {
    await pause(guessMs);
    return timingSafeEqual(known.mark, mark);
  }
  const [, salt = "00", hash = ""] = kept.split(":");
  const expected = Buffer.from(hash, "hex");
  const found = await derive(password, Buffer.from(salt, "hex"), hashBytes);
  const isRight = expected.length === found.length && timingSafeEqual(expected, found);
  if (isRight) proven.set(name, { kept, mark });
  return isRight;
}

function bounded(given: Credentials): Credentials {
  if (given.name.length + given.password.length > lengthMax) throw new EtcdError("requestTooLarge");
  return given;
}
