/** A holder's own folder. `member.json` says which CVM runs which token, and app-compose.json is the file that the holder has accepted. */
import { join } from "node:path";
import { z } from "zod";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { type Address, address, hosting } from "../../deploymentState/deployment.ts";
import { ignoreSecrets } from "../../deploymentState/files.ts";
import { UsageError } from "../../lib/command.ts";
import { readJson } from "../../lib/readJson.ts";

export const recordName = "member.json";

/** A member is one CVM. It has its token's name, and a replacement gets a number behind that. */
const schema = z.strictObject({
  format: z.literal(1),
  contract: address,
  /** The present member's name by the token's id; null after `leave`. */
  tokens: z.record(z.string(), z.string().nullable()),
  /** These two are by the names of present and former members. */
  placed: hosting.shape.members,
  wallets: z.record(z.string(), address),
});

export type MemberRecord = z.infer<typeof schema>;

/** @returns an empty record for a new folder */
export function readMemberRecord(dir: string, contract: Address): MemberRecord {
  const path = join(dir, recordName);
  const text = readTextIfExists(path);
  if (text === null) return { format: 1, contract, tokens: {}, placed: {}, wallets: {} };
  const parsed = readJson(text, schema);
  if (!parsed.ok) throw new Error(`${path} cannot be used: ${parsed.problem}`);
  if (parsed.value.contract === contract) return parsed.value;
  throw new UsageError(
    `${dir} belongs to the cluster ${parsed.value.contract}: expected another --member-dir for ${contract}`,
  );
}

export async function writeMemberRecord(dir: string, record: MemberRecord): Promise<void> {
  await ignoreSecrets(dir, false);
  await writeDurably(join(dir, recordName), `${JSON.stringify(record, null, 2)}\n`);
}
