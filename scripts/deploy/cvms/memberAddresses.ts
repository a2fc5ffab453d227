/**
 * Remembers where `deploy` has reached each member. The contract has a member's URL only once that has registered, and
 * `logs` and `doctor` need it most for one that never gets so far.
 */
import { join } from "node:path";
import { z } from "zod";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import type { Deployment } from "../../deploymentState/deployment.ts";
import { readJson } from "../../lib/readJson.ts";

const fileName = "addresses.json";
const addressSchema = z.object({ url: z.url({ protocol: /^https$/ }), instanceId: z.string() });
/** By the provider's ids of the CVMs. */
const schema = z.object({ version: z.literal(1), cvms: z.record(z.string(), addressSchema) });

export type MemberAddress = z.infer<typeof addressSchema>;

export async function recordAddress(
  dir: string,
  cvm: string,
  address: MemberAddress,
): Promise<void> {
  const cvms = readAddresses(dir);
  if (cvms[cvm]?.url === address.url && cvms[cvm].instanceId === address.instanceId) return;
  const text = JSON.stringify({ version: 1, cvms: { ...cvms, [cvm]: address } }, null, 2);
  await writeDurably(join(dir, fileName), `${text}\n`);
}

/** By the names of the members whose CVMs have booted. */
export function listMemberAddresses(
  dir: string,
  { members, hosting }: Deployment,
): ReadonlyMap<string, MemberAddress> {
  const cvms = readAddresses(dir);
  return new Map(
    Object.keys(members).flatMap((name) => {
      const address = cvms[hosting?.members[name]?.cvm ?? ""];
      return address === undefined ? [] : [[name, address]];
    }),
  );
}

/** The next `deploy` replaces a file that cannot be read. */
function readAddresses(dir: string): Readonly<Record<string, MemberAddress>> {
  const parsed = readJson(readTextIfExists(join(dir, fileName)) ?? "", schema);
  return parsed.ok ? parsed.value.cvms : {};
}
