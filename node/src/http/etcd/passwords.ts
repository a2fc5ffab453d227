/**
 * Checks passwords, at about 50 ms of a core each. Guessing must not keep others from signing in.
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
const hashQueue = createFairQueue(2_000);
/** Pause before a check that costs nothing: at most 500 guesses a second. */
const guessMs = 2;
/** Delay before a wrong password is reported, also for cheap checks, and between reports for one name and address. */
const failureDelayMs = 250;
/** Longest delay, for the last of many guesses. */
const failureDelayMsMax = 15_000;
/** When the last report for each name and address is due. */
const failureDueMs = new Map<string, number>();

/** The users who signed in here, each with a MAC of the right password. */
const verified = new Map<string, { readonly storedHash: string; readonly mark: Buffer }>();
const macSecret = randomBytes(32);

/** The stored form of a password: hashed and salted. */
export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(16);
  const hash = await derive(password, salt, hashBytes);
  return `scrypt:${salt.toString("hex")}:${hash.toString("hex")}`;
}

/** @throws EtcdError requestTooLarge; CallError overloaded */
export function hashCredentials(call: Call, credentials: Credentials): Promise<string> {
  const { name, password } = checkLength(credentials);
  return hashQueue({ ...call, name }, () => hashPassword(password));
}

/**
 * @param storedHash null if there is no such user, which takes as long as a wrong password
 * @throws EtcdError requestTooLarge; CallError overloaded
 */
export async function verifyPassword(
  call: Call,
  credentials: Credentials,
  storedHash: string | null,
): Promise<boolean> {
  const { name, password } = checkLength(credentials);
  const soonestMs = performance.now() + failureDelayMs;
  // Made-up names share one turn; otherwise they would have most of the turns.
  const requester = { ...call, name: storedHash === null ? "" : name };
  const isCorrect = await hashQueue(requester, () => check(name, password, storedHash ?? ""));
  if (!isCorrect) await delayFailure(`${call.address} ${name}`, soonestMs);
  return isCorrect;
}

async function delayFailure(guesser: string, soonestMs: number): Promise<void> {
  const nowMs = performance.now();
  const turnMs = Math.max(soonestMs, (failureDueMs.get(guesser) ?? 0) + failureDelayMs);
  const dueMs = Math.min(turnMs, nowMs + failureDelayMsMax);
  failureDueMs.set(guesser, dueMs);
  await pause(Math.max(0, dueMs - nowMs), undefined, { ref: false });
  if (failureDueMs.get(guesser) === dueMs) failureDueMs.delete(guesser);
}

async function check(name: string, password: string, storedHash: string): Promise<boolean> {
  const mac = createHmac("sha256", macSecret).update(password).digest();
  const known = verified.get(name);
  if (known?.storedHash === storedHash) {
    await pause(guessMs);
    return timingSafeEqual(known.mark, mac);
  }
  const [, salt = "00", hash = ""] = storedHash.split(":");
  const expected = Buffer.from(hash, "hex");
  const found = await derive(password, Buffer.from(salt, "hex"), hashBytes);
  const isCorrect = expected.length === found.length && timingSafeEqual(expected, found);
  if (isCorrect) verified.set(name, { storedHash, mark: mac });
  return isCorrect;
}

function checkLength(credentials: Credentials): Credentials {
  if (credentials.name.length + credentials.password.length > lengthMax)
    throw new EtcdError("requestTooLarge");
  return credentials;
}
