/** Stands in for the built-in services that are off. It has no calls. */
import type { AnyService } from "../framework/anyService.ts";
import type { Uploads } from "../framework/declarations.ts";
import { service, table, z } from "../framework/service.ts";
import { type Rows, serviceKey } from "../framework/tables.ts";

/** Stops clients from writing these services' keys, and lets a backup report the uploaded files that it lacks. */
export function createStandIn(disabled: readonly string[]): AnyService {
  // Several services share the nonces of signed calls.
  const tables = [...disabled, "nonces"].map((name) => {
    return [name, table(z.unknown(), { key: serviceKey(name) })] as const;
  });
  const options = disabled.includes("content") ? { uploads: unreadableUploads } : {};
  return service("switched-off", Object.fromEntries(tables), { ...options, standsInFor: disabled });
}

const filePrefix = "files/";
const fileSchema = z.object({ expiresMs: z.number() });
/** Rows read per step, which takes about 0.2 ms. */
const rowsAtOnce = 50;

/** Without this, a backup that lacks all files would count as complete, and displace those that have them. */
const unreadableUploads: Uploads = {
  *list({ content }: { readonly content: Rows<unknown> }, nowMs) {
    const names: string[] = [];
    let rowCount = 0;
    for (const [id, row] of content.entries(filePrefix)) {
      const expiresMs = fileSchema.safeParse(row).data?.expiresMs ?? 0;
      if (expiresMs > nowMs) names.push(id.slice(filePrefix.length));
      rowCount += 1;
      if (rowCount % rowsAtOnce === 0) yield;
    }
    return names;
  },
  read: () => Promise.reject(new Error("the service content is off")),
  // A note at the end of the restore says that this service's data is not used.
  restore: () => Promise.resolve(),
};
