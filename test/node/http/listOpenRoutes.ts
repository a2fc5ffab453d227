/** Calls every route without a login. */
import { existsSync } from "node:fs";
import type { AnyService } from "../../../node/src/framework/anyService.ts";
import { createApp } from "../../../node/src/http/app.ts";
import type { Backups } from "../../../node/src/runtime/backup/backups.ts";
import type { Restores } from "../../../node/src/runtime/backup/restores.ts";
import { loadAliases } from "../../../node/src/services/load.ts";
import { services as builtInServices } from "../../../node/src/services/registry.ts";
import { loneStore } from "../../support/loneStore.ts";
import { fixture } from "./fixture.ts";

/** The built-in services whose sources are in `node/src/services/`. */
export const basicServices = builtInServices.filter(({ name }) =>
  existsSync(`node/src/services/${name}`),
);

const store = loneStore({ rootPassword: "" });
/** A member checks the permission before it parses a long body, so an invalid body does not hide a denial. */
const longBody = `{${" ".repeat(20_000)}}`;
const queries: Readonly<Record<string, string>> = {
  "/@cluster/restore/batches": "?position=0",
  "/@cluster/restore/files": "?position=0&name=a",
};

/** @returns the routes that are not denied */
export async function listOpenRoutes(services: readonly AnyService[]): Promise<readonly string[]> {
  // No restore is in progress, so no ticket stands in for a login.
  const restores = { acceptsTicket: async (_ticket: string) => false } as Restores;
  const headers = { "restore-ticket": "0".repeat(64) };
  const aliases = await loadAliases(services);
  const app = createApp({
    ...fixture({ store }),
    services,
    aliases,
    restores,
    backups: {} as Backups,
  });
  const { endpoints } = (await (await app.request("/")).json()) as {
    endpoints: readonly { method: string; path: string }[];
  };
  const open: string[] = [];
  for (const { method, path } of endpoints) {
    const url = path.replaceAll(/\{\w+\}/g, "1");
    const body = method === "GET" ? null : longBody;
    const response = await app.request(url + (queries[path] ?? ""), { method, headers, body });
    await response.body?.cancel();
    if (response.status !== 401) open.push(`${method} ${path}`);
  }
  return open.sort();
}
