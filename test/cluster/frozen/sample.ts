/** The data that a cluster gets before it is frozen. Each kind is written twice: before the snapshot, and after it. */
import { type Call, type Client, call, callEtcd, password } from "./client.ts";
import type { AnsweredCall } from "./stored.ts";

/** It is also the prefix of the part's keys, the name of its user and role, and the id of its rows. */
export type Part = "snapshot" | "log";

export const parts: readonly Part[] = ["snapshot", "log"];

/** The queries that return what the sample's commands have stored. */
export const sampleQueries = ["GET /counter", "GET /flags", "GET /notes", "GET /diary"];

const centurySeconds = 100 * 365 * 86_400;

/** Writes a key with a history, a deleted key, a leased key, and values that are empty, binary and large. */
export async function writeKeys(client: Client, prefix: string, leaseId: number): Promise<void> {
  const encodeKey = (name: string) => btoa(`${prefix}${name}`);
  const put = (name: string, value: string, lease = 0) =>
    callEtcd(client, "kv/put", { key: encodeKey(name), value: btoa(value), lease });
  for (const value of ["first", "second", "third"]) await put("history", value);
  await put("deleted", "gone");
  await callEtcd(client, "kv/deleterange", { key: encodeKey("deleted") });
  await callEtcd(client, "lease/grant", { ID: leaseId, TTL: centurySeconds });
  await put("leased", "held", leaseId);
  await put("empty", "");
  await put("binary\x00\xff", "\x00\x80\xff");
  await put("large", "replaced ".repeat(100));
  await put("large", `${prefix} `.repeat(5_000).slice(0, 5_000));
}

export async function enablePermissions(client: Client): Promise<void> {
  await callEtcd(client, "auth/user/add", { name: "root", password });
  await callEtcd(client, "auth/user/grant", { user: "root", role: "root" });
  await callEtcd(client, "auth/enable");
}

/** The user may only read the part's keys. */
export async function addUser(root: Client, part: Part): Promise<void> {
  const perm = { permType: "READ", key: btoa(`${part}/`), range_end: btoa(`${part}0`) };
  await callEtcd(root, "auth/role/add", { name: part });
  await callEtcd(root, "auth/role/grant", { name: part, perm });
  await callEtcd(root, "auth/user/add", { name: part, password });
  await callEtcd(root, "auth/user/grant", { user: part, role: part });
}

export function listCommands(part: Part): readonly Call[] {
  const commands = [
    { route: "POST /increment", body: { by: 21 } },
    { route: `PUT /flags/${part}`, body: { on: true, percent: 50 } },
    { route: `PUT /notes/${part}`, body: { text: `a note in the ${part}` } },
    { route: `PUT /diary/${part}`, body: { text: `a private page in the ${part}` } },
  ];
  return commands.map((command, position) => ({
    ...command,
    headers: { "idempotency-key": `${part}-${position}` },
  }));
}

export async function sendCommands(client: Client, commands: readonly Call[]) {
  const answered: AnsweredCall[] = [];
  for (const command of commands)
    answered.push({ ...command, response: await call(client, command) });
  return answered;
}
