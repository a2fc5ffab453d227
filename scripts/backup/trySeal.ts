/** Asks a node whether its app has signed a backup, and whether the private state opens and has the file's hashes. */
import { z } from "zod";
import {
  claimHeader,
  claimSchema,
  type SealProblem,
  sealProblems,
} from "../../node/src/runtime/backup/sealCheck.ts";
import type { Etcd } from "../store/etcd.ts";
import type { BackupSource, SealedFrame } from "./backupFile.ts";

export type SealVerdict = { readonly problem: SealProblem | null; readonly text: string };

const responseSchema = z.object({ problem: z.enum(sealProblems).nullable() });
const problemTexts: Readonly<Record<SealProblem, string>> = {
  otherKeys:
    "the member's key has not signed this backup: expected a backup of its cluster, from after the last rotation of keys",
  forged: "the backup is damaged or forged: the app's signature does not match its header",
  unreadable: "the backup is damaged or forged: its private state does not open",
  wrongHashes: "the backup is damaged or forged: its private state is not the signed one",
};

/**
 * It needs no login and no leader, and sends none of the backup's open records.
 * @throws Error if the node cannot answer
 */
export async function trySeal(
  etcd: Pick<Etcd, "call">,
  source: BackupSource,
): Promise<SealVerdict> {
  const { header, sealed } = source;
  const claim = claimSchema.parse({ ...header, seal: header.endorsement ? undefined : sealed });

  async function send(frame?: SealedFrame): Promise<SealProblem | null> {
    const headers = { [claimHeader]: JSON.stringify({ ...claim, digest: frame?.digest }) };
    const body = frame?.content ?? new Uint8Array();
    const response = responseSchema.safeParse(
      await etcd.call("/@cluster/backup/check", { headers, body }),
    );
    if (response.success) return response.data.problem;
    throw new Error("the response is not that of a member: check the URL");
  }

  async function findFrameProblem(): Promise<SealProblem | null> {
    for await (const frame of source.readSealedFrames()) {
      const problem = await send(frame);
      if (problem !== null) return problem;
    }
    return null;
  }

  const problem = (await send()) ?? (await findFrameProblem());
  if (problem !== null) return { problem, text: problemTexts[problem] };
  const content =
    sealed === undefined
      ? "it has no private state"
      : "its private state opens and has the signed hashes";
  return { problem, text: `a member confirms that its app signed the backup; ${content}` };
}
