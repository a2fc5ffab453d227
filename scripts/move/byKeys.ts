/**
 * Copies keys, users and roles through etcd's API. This works with every release, and with a target that is not empty.
 * It writes only what is missing, so it can be repeated.
 */

import { UsageError } from "../lib/command.ts";
import { setProgress } from "../lib/progress.ts";
import { missingGrants } from "./access.ts";
import { compareContent, readContent } from "./content.ts";
import { requireKeysAtSource } from "./direction.ts";
import { followGovernance } from "./governance.ts";
import { copyKeys, findAffectedKeys, findLosses } from "./keys.ts";
import type { Method, Move } from "./method.ts";
import type { Copy, Fallback } from "./record.ts";

/** @throws UsageError if the clusters look swapped */
export function planKeyCopy(
  { old, next, sharesChain, source, target }: Move,
  fallback: Fallback,
): Method {
  requireKeysAtSource(source.keys, target.keys);
  const affectedKeys = findAffectedKeys(target.keys, source.keys);
  const namesakes = target.access.users.filter((name) => source.access.users.includes(name));
  const copy: Copy = { method: "keys", fallback, namesakes, restoreNotes: [] };
  const losses = findLosses(affectedKeys, source.keys.carried);
  return {
    copy,
    losses,
    async run() {
      setProgress(`Copying only keys, users and roles, because ${fallback.reason}`);
      for (const { path, body } of missingGrants(source.access, target.access)) {
        await next.etcd.request(path, body);
      }
      const oldStore = { etcd: old.etcd, keys: source.keys };
      const guardedTable = await copyKeys(next.etcd, oldStore, affectedKeys);
      if (guardedTable !== null) {
        throw new UsageError(
          `only its service can write ${guardedTable}, so that table needs a backup, which cannot be used because ` +
            `${fallback.reason}: start another new cluster, and ${fallback.remedy}`,
        );
      }
      await followGovernance(old, next, sharesChain);
      return {
        copy,
        losses,
        copied: source,
        lateKeys: compareContent(source, await readContent(old)),
      };
    },
  };
}
