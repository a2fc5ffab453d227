/** Which requests the console repeats, and which members it may send them to. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";

// The console is type-checked separately, with the browser's types.
const folder = "../../../node/src/console";
const page = {
  ...(await import(`${folder}/etcd.js`)),
  ...(await import(`${folder}/request.js`)),
  ...(await import(`${folder}/stream.js`)),
} as {
  callEtcd(path: string, body: object): Promise<object>;
  request(path: string, options: object): Promise<Response>;
  listFallbacks(report: object): readonly string[];
};

type SentHeaders = Readonly<Record<string, string>>;

/** Responds with these statuses in turn, where null loses the response. */
function serve(...statuses: readonly (number | null)[]): readonly SentHeaders[] {
  const sent: SentHeaders[] = [];
  vi.stubGlobal("fetch", async (_url: string, { headers }: { readonly headers: SentHeaders }) => {
    const status = statuses[sent.length] ?? null;
    sent.push(headers);
    if (status === null) throw new TypeError("Failed to fetch");
    return Response.json({}, { status });
  });
  return sent;
}

async function settle(pending: Promise<unknown>): Promise<unknown> {
  const outcome = pending.catch((error: Error) => error.message);
  await vi.advanceTimersByTimeAsync(20_000);
  return outcome;
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test("a read is repeated until a member responds, but not for ever", async () => {
  serve(null, null, 200);
  expect(await settle(page.callEtcd("kv/range", {}))).toEqual({});
  expect(await settle(page.callEtcd("kv/range", {}))).toMatch(/No member responds/);
});

test.each(["kv/txn", "maintenance/transfer-leadership"])("%s is never repeated", async (path) => {
  const sent = serve(null, 200);
  expect(await settle(page.callEtcd(path, {}))).toMatch(/Check whether the change was made/);
  expect(sent).toHaveLength(1);
});

test("a command is repeated with the same idempotency key", async () => {
  const sent = serve(null, 503, 200);
  await settle(page.request("increment", { method: "POST", kind: "command" }));
  expect(sent[0]).toHaveProperty("idempotency-key");
  expect(sent).toEqual(Array(3).fill(sent[0]));
});

test("a command is not repeated for another user", async () => {
  const sent = serve(null, 200);
  const credentials = () => ({ authorization: sent.length === 0 ? "anna" : "ben" });
  await settle(page.request("increment", { method: "POST", kind: "command", credentials }));
  expect(sent).toHaveLength(1);
});

test("the page fails over only to admitted members, and never leaves TLS", () => {
  vi.stubGlobal("location", { protocol: "https:" });
  const members = [
    { endpoint: "https://admitted.example/" },
    { endpoint: "https://pending.example", role: "pending" },
    { endpoint: "https://refused.example", attestation: "refused" },
    { endpoint: "https://revoked.example", slot: 3 },
    { endpoint: "http://plain.example" },
    { endpoint: "data:,x" },
  ];
  expect(page.listFallbacks({ members, contract: { revoked: [3] } })).toEqual([
    "https://admitted.example",
  ]);
});

test("no view fetches or imports anything by itself, which would fail once its node is down", () => {
  const cwd = join(import.meta.dirname, folder);
  const fetching = globSync("*.js", { cwd }).filter((name) =>
    /\b(fetch|import)\(/.test(readFileSync(join(cwd, name), "utf8")),
  );
  expect(fetching.sort()).toEqual(["memberReports.js", "request.js"]);
});
