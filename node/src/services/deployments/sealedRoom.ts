/**
 * Whether members with sealed capacity have room. Used capacity is subtracted from the published amounts in public. An
 * effect compares the rest inside an enclave, and the state only gets yes or no.
 */

import { z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { sealedCapacity, type verdict } from "./sealedCapacity/schema.ts";
import { derivePublicKey, openAmount, sealAmount, subtract } from "./sealedCapacity.ts";
import type { Capacity, Member, Replica } from "./tables.ts";

/** The name of the secret to which they are sealed. */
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
export type Question = z.output<typeof question>;
export const questions = z.array(question);

/** The key of a verdict. */
export const verdictKey = ({ member, needs }: Pick<Question, "member" | "needs">): string =>
  `${member}/${needs.cpu}/${needs.memoryMb}`;

/**
 * @param held the replicas that the member already has
 * @returns whether it has room for one more, or the question that has to be asked
 */
export function checkSealedRoom(
  verdicts: Rows<Verdict>,
  { member, sealed }: Pick<Member, "member"> & { readonly sealed: Sealed },
  held: readonly Replica[],
  needs: Capacity,
): boolean | Question {
  const sum = (resource: keyof Capacity) =>
    held.reduce((all, { resources }) => all + resources[resource], 0);
  const left = {
    cpu: subtract(sealed.cpu, toHundredths(sum("cpu"))),
    memoryMb: subtract(sealed.memoryMb, sum("memoryMb")),
  };
  const question = { member, needs, left };
  const known = verdicts.get(verdictKey(question));
  if (known?.left.cpu !== left.cpu || known.left.memoryMb !== left.memoryMb) return question;
  return known.hasRoom ?? false;
}

/** Answers the questions, as an effect. @param secret the same as for `sealCapacity` */
export async function evaluateCapacityQuestions(
  questions: readonly Question[],
  secret: string,
): Promise<readonly (Question & { readonly hasRoom: boolean })[]> {
  const verdicts = [];
  for (const each of questions) {
    const { needs, left } = each;
    // A text that cannot be opened means no room. Otherwise the question would be asked for ever.
    const [cpu, memoryMb] = await Promise.all([
      openAmount(secret, left.cpu).catch(() => null),
      openAmount(secret, left.memoryMb).catch(() => null),
    ]);
    const hasRoom = (cpu ?? -1) >= toHundredths(needs.cpu) && (memoryMb ?? -1) >= needs.memoryMb;
    verdicts.push({ ...each, hasRoom });
  }
  return verdicts;
}
