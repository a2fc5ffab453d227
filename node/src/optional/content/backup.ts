/** Copies the uploaded files into a backup, and out of one. */
import type { Uploads } from "../../framework/declarations.ts";
import type { RestoredContext } from "../../framework/service.ts";
import type { Readable } from "../../framework/tables.ts";
import { cid, computeCid } from "../../services/cid.ts";
import { rowsPerRoundMax } from "../../services/restored.ts";
import { readVerifiedParts, replicate } from "./copies.ts";
import type { fields, MemberContext } from "./table.ts";

type Tables = { readonly files: Readable<(typeof fields)["files"]> };

/** Rows read per step, which takes about 0.2 ms. */
const rowsAtOnce = 50;
/** After the restore, the repair loop makes the further copies that a file's row asks for. */
const copiesMin = 2;

/** The old holders' disks are gone. The repair loop lists the new holders, and until then all members are asked. */
export function clearHolders(context: RestoredContext<typeof fields>): undefined {
  const lastName = context.carried as string | undefined;
  let count = 0;
  for (const [name, file] of context.files.entries("", lastName)) {
    context.files.set(name, { ...file, holders: [] });
    count += 1;
    if (count === rowsPerRoundMax) return void context.repeat(name);
  }
}

export function createUploads<Context>(toMemberContext: (context: Context) => MemberContext) {
  return {
    *list({ files }: Tables, nowMs: number) {
      const names: string[] = [];
      let rowCount = 0;
      for (const [name, { expiresMs }] of files.entries()) {
        if (expiresMs > nowMs && cid.safeParse(name).success) names.push(name);
        rowCount += 1;
        if (rowCount % rowsAtOnce === 0) yield;
      }
      return names;
    },
    read(name: string, context: Context) {
      const memberContext = toMemberContext(context);
      const holders = memberContext.read(({ files }) => files.get(name)?.holders) ?? [];
      return readVerifiedParts(name, memberContext, [memberContext.member, ...holders]);
    },
    async restore(name: string, parts: readonly Uint8Array[], context: Context) {
      const memberContext = toMemberContext(context);
      if ((await computeCid(parts)) !== name) throw new Error("its content has another CID");
      await memberContext.files.write(name, parts);
      const copiesRequired = Math.min(copiesMin, memberContext.members().length);
      if ((await replicate(name, copiesRequired, memberContext, "keep")) < copiesRequired)
        throw new Error("no other member has stored a copy");
    },
  } satisfies Uploads;
}
