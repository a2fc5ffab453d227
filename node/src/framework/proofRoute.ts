/** The routes that a service declares with `proof`. */
import { findAcceptedRecoveries } from "./anchored.ts";
import type { AnyService, Call } from "./anyService.ts";
import type { At, Served } from "./atMember.ts";
import { escapeOwner, type Fields } from "./tables.ts";

/** @throws Error if the route cannot name a row of a provable table or value */
export function createProofHandler(
  service: Pick<AnyService, "name" | "fields" | "calls">,
  route: string,
  table: string,
): Call["run"] {
  const { name, fields } = service;
  const field = fields[table];
  if (field?.options.provable !== true)
    throw new Error(`${name}: ${route}: expected ${table} to be declared with provable: true`);
  const names = [...route.matchAll(/\/:(\w+)/g)].map(([, parameter = ""]) => parameter);
  if (!route.startsWith("GET ") || names.length > 0 !== (field.kind === "table"))
    throw new Error(
      `${name}: ${route}: expected a GET route, with path parameters for the id of a row, or none for a value`,
    );
  return async ({ params, refuse }: Served<Record<string, string>>, at: At<Fields>) => {
    const accepted = findAcceptedRecoveries(service);
    if (accepted !== null && (at.recovery()?.number ?? 0) > accepted) {
      const detail = `${name} accepts at most ${accepted} recoveries, so its rows may lack an anchored command`;
      refuse(409, "command.refused", { detail });
    }
    const parts = names.map((parameter) => params[parameter] ?? "");
    const id = [...parts.slice(0, -1).map(escapeOwner), ...parts.slice(-1)].join("/");
    const proven = await at.proveRow(table, id);
    return Response.json(
      proven ?? refuse(404, "row.unknown", { detail: `${table} has no such row` }),
    );
  };
}
