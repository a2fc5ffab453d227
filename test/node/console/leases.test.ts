/** How the console reads leases and locks, against a replacement for the node that gives fixed responses. */
import { afterEach, expect, test, vi } from "vitest";

type Lease = { readonly time: unknown; readonly keys: readonly string[] | null };
type Reader = { list(): Promise<readonly string[]>; read(id: string): Promise<Lease> };

// The console is type-checked separately, with the browser's types.
const folder = "../../../node/src/console";
const page = {
  ...(await import(`${folder}/etcd.js`)),
  ...(await import(`${folder}/leaseReader.js`)),
  ...(await import(`${folder}/lockReader.js`)),
  ...(await import(`${folder}/locks.js`)),
  ...(await import(`${folder}/serialize.js`)),
} as {
  createLeaseReader(): Reader;
  parseLeaseId(hex: string): string | null;
  findLockName(keyValue: { key: string; lease?: string }): readonly string[];
  isHeldLock(queue: object): boolean;
  scanForLocks(prefix: string): Promise<object | null>;
  describeScan(scan: object | null): string | null;
  serialize(task: () => Promise<void>): () => Promise<void>;
};

const denial = () =>
  Response.json({ code: 7, message: "etcdserver: permission denied" }, { status: 403 });

/** @returns the bodies of the requests so far */
function serve(respond: (request: { readonly keys?: boolean }) => Response): readonly object[] {
  const requests: object[] = [];
  vi.stubGlobal("fetch", async (_url: string, { body }: { readonly body: string }) => {
    requests.push(JSON.parse(body));
    return respond(JSON.parse(body));
  });
  return requests;
}

afterEach(() => vi.unstubAllGlobals());

test("a lease whose keys the user may not read is shown with its time, and the keys are requested once", async () => {
  const requests = serve(({ keys }) =>
    keys ? denial() : Response.json({ TTL: "4", grantedTTL: "9" }),
  );
  const reader = page.createLeaseReader();
  const expected = { time: { leftSeconds: 4, grantedSeconds: 9 }, keys: null };
  expect([await reader.read("7"), await reader.read("7")]).toMatchObject([expected, expected]);
  expect(requests).toMatchObject([{ keys: true }, { keys: false }, { keys: false }]);
});

test("a private lease is shown as denied, and is not requested again", async () => {
  const requests = serve(denial);
  const reader = page.createLeaseReader();
  const expected = { time: "denied", keys: null };
  expect([await reader.read("7"), await reader.read("7")]).toMatchObject([expected, expected]);
  expect(requests).toHaveLength(2);
});

test("a lease with many keys has them read once, and a lease that is gone is shown as ended", async () => {
  const many = Array.from({ length: 101 }, (_, index) => btoa(`key${index}`));
  const requests = serve(({ keys }) => Response.json({ TTL: "4", ...(keys && { keys: many }) }));
  const reader = page.createLeaseReader();
  await reader.read("7");
  expect((await reader.read("7")).keys).toEqual(many);
  expect(requests).toMatchObject([{ keys: true }, { keys: false }]);
  serve(() => Response.json({ TTL: "-1" }));
  expect(await reader.read("7")).toMatchObject({ time: "ended", keys: [] });
});

test("leases are listed by id, so that renewals do not reorder them", async () => {
  serve(() => Response.json({ leases: ["10", "9", "11"].map((ID) => ({ ID })) }));
  expect(await page.createLeaseReader().list()).toEqual(["9", "10", "11"]);
});

test.each([
  ["00000000000000FF", "255"],
  ["7fffffffffffffff", "9223372036854775807"],
  ["-5", "-5"],
  ["10000000000000000", null],
  ["shop", null],
])("the lease id %s is read as %s", (hex, id) => {
  expect(page.parseLeaseId(hex)).toBe(id);
});

test("a key belongs to a lock only if it is named after its own lease", () => {
  const find = (key: string, lease?: string) =>
    page.findLockName({ key: btoa(key), ...(lease && { lease }) }).map(atob);
  expect(find("shop/order/ff", "255")).toEqual(["shop/order"]);
  expect([find("shop/ff", "254"), find("shop/1ff", "255"), find("shop/ff")].flat()).toEqual([]);
});

test("a folder of leased keys is not a lock, but a key without a lease can block a lock", () => {
  const client = { key: btoa("shop/1"), lease: "1" };
  const isLock = (...first: readonly object[]) => page.isHeldLock({ first });
  expect(isLock({ key: btoa("shop/0"), lease: "1" }, client)).toBe(false);
  expect(isLock({ key: btoa("shop/0") }, client)).toBe(true);
  expect(isLock()).toBe(false);
});

test("the console says so if its search for locks was cut short or refused", async () => {
  const describe = async () => page.describeScan(await page.scanForLocks(""));
  const kvs = [{ key: btoa("a") }];
  serve(() => Response.json({ kvs, count: "1" }));
  expect(await describe()).toBeNull();
  serve(() => Response.json({ kvs, count: "20000" }));
  expect(await describe()).toContain("only 1 of 20,000 keys");
  serve(denial);
  expect(await describe()).toContain("may not read all keys");
});

test("refreshes that are requested during a refresh share one later run", async () => {
  const events: string[] = [];
  const refresh = page.serialize(async () => {
    events.push("start");
    await Promise.resolve();
    events.push("end");
  });
  await Promise.all([refresh(), refresh(), refresh()]);
  expect(events).toEqual(["start", "end", "start", "end"]);
});
