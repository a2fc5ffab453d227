/**
 * Checks passwords, which takes about 50 ms of CPU time each. Password guessing must not keep other users from signing
 * in.
 *
 * Checks go through a fair queue, and wrong passwords are reported after a delay, one at a time. So most guesses from
 * one address wait for their failure report, and few occupy the queue. Once this node has seen a user's correct
 * password, further checks are almost free until the password changes. So a flood of guesses for `root` soon stops
 * delaying the user who knows the password.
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
/** Maximum combined length of name and password, because both stay in memory while they are queued. */
export const lengthMax = 1_024;
const hashQueue = createFairQueue(2_000);
/** Pause before a check against the cache, which allows at most 500 guesses a second. */
const cachedCheckDelayMs = 2;
/**
 * Delay before a wrong password is reported, even after a cached check. It is also the minimum time between reports for
 * one name and address.
 */
const failureDelayMs = 250;
/** Maximum delay of a report, however many guesses are waiting. */
const failureDelayMsMax = 15_000;
/** When the last report for each name and address is due. */
const failureDueMs = new Map<string, number>();

/** The users who signed in here, each with a MAC of the right password. */
const verifiedUsers = new Map<string, { readonly storedHash: string; readonly mac: Buffer }>();
const macSecret = randomBytes(32);

/** The stored form of a password: hashed and salted. */
export async function hashPassword(
  password: string,
  salt: Buffer = randomBytes(16),
): Promise<string> {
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
  call: Pick<Call, "address" | "signal">,
  credentials: Credentials,
  storedHash: string | null,
): Promise<boolean> {
  const { name, password } = checkLength(credentials);
  const earliestReportMs = performance.now() + failureDelayMs;
  // All unknown names share one lane of the queue. Otherwise they would get most of the turns.
  const requester = { ...call, name: storedHash === null ? "" : name };
  const isCorrect = await hashQueue(requester, () =>
    checkPassword(name, password, storedHash ?? ""),
  );
  if (!isCorrect) await delayFailure(`${call.address} ${name}`, earliestReportMs);
  return isCorrect;
}

async function delayFailure(clientKey: string, earliestReportMs: number): Promise<void> {
  const nowMs = performance.now();
  const nextSlotMs = Math.max(
    earliestReportMs,
    (failureDueMs.get(clientKey) ?? 0) + failureDelayMs,
  );
  const dueMs = Math.min(nextSlotMs, nowMs + failureDelayMsMax);
  failureDueMs.set(clientKey, dueMs);
  await pause(Math.max(0, dueMs - nowMs), undefined, { ref: false });
  if (failureDueMs.get(clientKey) === dueMs) failureDueMs.delete(clientKey);
}

async function checkPassword(name: string, password: string, storedHash: string): Promise<boolean> {
  const mac = createHmac("sha256", macSecret).update(password).digest();
  const cached = verifiedUsers.get(name);
  if (cached?.storedHash === storedHash) {
    await pause(cachedCheckDelayMs);
    return timingSafeEqual(cached.mac, mac);
  }
  const [, salt = "00", hash = ""] = storedHash.split(":");
  const expected = Buffer.from(hash, "hex");
  const actual = await derive(password, Buffer.from(salt, "hex"), hashBytes);
  const isCorrect = expected.length === actual.length && timingSafeEqual(expected, actual);
  if (isCorrect) verifiedUsers.set(name, { storedHash, mac });
  return isCorrect;
}

function checkLength(credentials: Credentials): Credentials {
  if (credentials.name.length + credentials.password.length > lengthMax)
    throw new EtcdError("requestTooLarge");
  return credentials;
}
