/**
 * Tries a backup's sealed frames for `backup --check`. It needs only the app's keys: no leader, state or membership.
 *
 * The caller shows the header's signature, and sends one frame with a digest of the hashes that the file has for it.
 * The member compares that with the digest of the opened records. The hashes have secret salts, and age authenticates
 * a frame as a whole. So the response cannot confirm a guessed name or value, only what the file already says.
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import { recordKinds } from "../../stateMachine/backup/stagedBatches.ts";
import { reader, readNumber } from "../../store/codec.ts";
import { isPrivateRecord } from "../../store/privateKeys.ts";
import { readRecord } from "../../store/snapshot.ts";
import { hashPrivateRecord, type PrivateLeaf } from "../../store/stateHash.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import type { Steps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";
import { hashValue, saltBytes } from "../../store/writes.ts";
import { overloaded } from "../calls/calls.ts";
import { clientWork } from "../lib/clientWork.ts";
import { headerSchema, sealSchema } from "./format.ts";
import type { PrivateSeal } from "./privateSeal.ts";

export const claimHeader = "backup-claim";

/** The signed fields of a backup's header. `seal` counts only without an endorsement. */
export const claimSchema = headerSchema
  .pick({
    time: true,
    revision: true,
    index: true,
    clusterVersion: true,
    genesis: true,
    endorsement: true,
  })
  .extend({
    certified: headerSchema.shape.certified.pick({
      chainId: true,
      contract: true,
      checkpoint: true,
    }),
    seal: sealSchema.optional(),
    /** Describes the frame in the request's body. Without it, only the signature is checked. */
    digest: z
      .string()
      .regex(/^[0-9a-f]{64}$/)
      .optional(),
  });
type Claim = Readonly<z.output<typeof claimSchema>>;

export const sealProblems = ["otherKeys", "forged", "unreadable", "wrongHashes"] as const;
export type SealProblem = (typeof sealProblems)[number];

/** @param readFrame is called only after the signature has passed. @throws CallError */
export type CheckSeal = (
  claim: Claim,
  readFrame: () => Promise<Uint8Array>,
) => Promise<SealProblem | null>;

/** Each takes up to twice `frameBytesMax` of memory. */
const openFramesMax = 2;
const hashedAtOnce = 32;

export function createSealCheck(privateSeal: PrivateSeal, sha256: Sha256): CheckSeal {
  let openFrames = 0;
  return async (claim, readFrame) => {
    const problem = await clientWork.runLater(() => checkSignature(privateSeal, claim));
    if (problem !== null || claim.digest === undefined) return problem;
    if (openFrames >= openFramesMax) throw overloaded("backups");
    openFrames += 1;
    try {
      const records = await privateSeal.decrypt(await readFrame());
      if (records === null) return "unreadable";
      const digest = await clientWork.runSteps(digestRecords(records, sha256));
      return digest === claim.digest ? null : "wrongHashes";
    } finally {
      openFrames -= 1;
    }
  };
}

async function checkSignature(privateSeal: PrivateSeal, claim: Claim): Promise<SealProblem | null> {
  const { endorsement, seal, index, genesis, certified } = claim;
  const statement = {
    stateHash: certified.checkpoint.stateHash,
    index,
    cluster: { ...certified, genesis },
  };
  const problem =
    endorsement === undefined && seal !== undefined
      ? await privateSeal.findObstacle(seal, statement)
      : await privateSeal.findEndorsementProblem(claim);
  if (problem === null) return null;
  const { signer } = await privateSeal.readKeys();
  return (endorsement ?? seal)?.signer === signer ? "forged" : "otherKeys";
}

/** Combines what stands for one frame's records in the file's `leaves` and `hidden` frames. */
export function createFrameDigest() {
  const [leaves, hidden] = [createHash("sha256"), createHash("sha256")];
  return {
    addLeaf({ nameHash, recordHash }: PrivateLeaf): void {
      leaves.update(nameHash + recordHash, "latin1");
    },
    addHidden(
      { key, createRevision, modRevision, version, lease }: Version,
      valueHash: string,
    ): void {
      hidden.update(JSON.stringify([key, createRevision, modRevision, version, lease, valueHash]));
    },
    finish: (count: number): string =>
      createHash("sha256")
        .update(leaves.digest())
        .update(hidden.digest())
        .update(String(count))
        .digest("hex"),
  };
}

/** @returns null unless the bytes are records as privateRecords.ts writes them */
function* digestRecords(bytes: Uint8Array, sha256: Sha256): Steps<string | null> {
  const [input, digest] = [reader(bytes), createFrameDigest()];
  let count = 0;
  while (input.offset < bytes.length) {
    const space = recordKinds[readNumber(input, 1)];
    const record = readRecord(input);
    const { key, salt, value } = record;
    if (input.failed || value === null || salt.length !== saltBytes) return null;
    if (space !== "data" && space !== "system") return null;
    if (isPrivateRecord(space, key)) digest.addLeaf(hashPrivateRecord(record, sha256));
    else if (space === "system") digest.addHidden(record, hashValue({ salt, value }, sha256));
    else return null;
    count += 1;
    if (count % hashedAtOnce === 0) yield;
  }
  return digest.finish(count);
}
