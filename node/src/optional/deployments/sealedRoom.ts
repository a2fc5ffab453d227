/**
 * Checks whether members with sealed capacity have room. The used capacity is subtracted from the published ciphertexts
 * without decrypting them. An effect decrypts and compares the remainder inside an enclave, and only a yes or no is
 * stored in the replicated state.
 */

import { z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { sealedCapacity, type verdict } from "./sealedCapacity/schema.ts";
import { derivePublicKey, openAmount, sealAmount, subtract } from "./sealedCapacity.ts";
import type { Capacity, Member, Replica } from "./tables.ts";

/** The name of the secret to which capacities are sealed. */
export const capacityKey = "capacity";

const toHundredths = (cpu: number): number => Math.round(cpu * 100);

type Sealed = z.output<typeof sealedCapacity>;

/** @param secret 32 bytes, hex, the same at every member @param capacity in whole MB */
export function sealCapacity(secret: string, { cpu, memoryMb }: Capacity): Sealed {
  const key = derivePublicKey(secret);
  return { cpu: sealAmount(key, toHundredths(cpu)), memoryMb: sealAmount(key, memoryMb) };
}

export type Verdict = z.output<typeof verdict>;

const question = z.object({
  member: z.string(),
  needs: z.object({ cpu: z.number(), memoryMb: z.number() }),
  left: sealedCapacity,
});
export type CapacityQuestion = z.output<typeof question>;
export const questions = z.array(question);

/** The key of a verdict. */
export const verdictKey = ({ member, needs }: Pick<CapacityQuestion, "member" | "needs">): string =>
  `${member}/${needs.cpu}/${needs.memoryMb}`;

/**
 * @param assignedReplicas the replicas that the member already has
 * @returns whether the member has room for one more replica, or the capacity check that has to run first
 */
export function checkSealedRoom(
  verdicts: Rows<Verdict>,
  { member, sealed }: Pick<Member, "member"> & { readonly sealed: Sealed },
  assignedReplicas: readonly Replica[],
  needs: Capacity,
): boolean | CapacityQuestion {
  const sum = (resource: keyof Capacity) =>
    assignedReplicas.reduce((total, { resources }) => total + resources[resource], 0);
  const left = {
    cpu: subtract(sealed.cpu, toHundredths(sum("cpu"))),
    memoryMb: subtract(sealed.memoryMb, sum("memoryMb")),
  };
  const question = { member, needs, left };
  const storedVerdict = verdicts.get(verdictKey(question));
  if (storedVerdict?.left.cpu !== left.cpu || storedVerdict.left.memoryMb !== left.memoryMb)
    return question;
  return storedVerdict.hasRoom ?? false;
}

/**
 * Runs the capacity checks. It is called from an effect.
 * @param secret the same as for `sealCapacity`
 */
export async function evaluateCapacityQuestions(
  questions: readonly CapacityQuestion[],
  secret: string,
): Promise<readonly (CapacityQuestion & { readonly hasRoom: boolean })[]> {
  const verdicts = [];
  for (const capacityQuestion of questions) {
    const { needs, left } = capacityQuestion;
    // A ciphertext that cannot be decrypted counts as no room. Otherwise the check would be repeated forever.
    const [cpu, memoryMb] = await Promise.all([
      openAmount(secret, left.cpu).catch(() => null),
      openAmount(secret, left.memoryMb).catch(() => null),
    ]);
    const hasRoom = (cpu ?? -1) >= toHundredths(needs.cpu) && (memoryMb ?? -1) >= needs.memoryMb;
    verdicts.push({ ...capacityQuestion, hasRoom });
  }
  return verdicts;
}
