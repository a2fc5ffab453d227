import { afterEach, expect, test, vi } from "vitest";
import { createClient, UnconfirmedError } from "../../../node/client/index.ts";
import { a, b, silent, stubMembers, unreachable } from "./members.ts";

afterEach(() => {
  vi.useRealTimers();
});

const confirmation = { anchored: "0" };
const confirmed = () => Response.json({ succeeded: true }, { headers: confirmation });

/** The second member confirms every call. */
function connect(respond: () => Response | Promise<Response>) {
  const members = stubMembers({ [a]: [respond], [b]: [confirmed] });
  const store = createClient({ members: [a, b], fetch: members.fetch }).service();
  return { members, store, swap: () => store.call("POST /v3/kv/txn", { body: {}, anchored: 0 }) };
}

test("an anchored call is sent once, and may be held for its whole timeout", async () => {
  vi.useFakeTimers();
  const held = Promise.withResolvers<Response>();
  const { members, swap } = connect(() => held.promise);
  const result = swap();
  await vi.advanceTimersByTimeAsync(29_000);
  held.resolve(confirmed());
  expect(await result).toEqual({ succeeded: true });
  expect(members.asked.map(({ path, headers }) => [path, headers.get("anchored")])).toEqual([
    ["/v3/kv/txn", "0"],
  ]);
});

test.each([
  ["a success", "anchored.ignored", Response.json({ succeeded: true })],
  ["a failed compare", "anchored.ignored", Response.json({ responses: [] })],
  ["another number", "anchored.ignored", Response.json({}, { headers: { anchored: "1" } })],
  ["an error", "grpc.5", Response.json({ code: 5, message: "no lease" }, { status: 404 })],
  ["a proxy's page", "http.502", new Response("<html>", { status: 502 })],
])("%s without the confirmation throws UnconfirmedError", async (_, code, response) => {
  const { members, swap } = connect(() => response);
  const error = await swap().catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(UnconfirmedError);
  expect(error).toMatchObject({ code, status: response.status, outcome: "indefinite" });
  await swap();
  expect(members.order()).toEqual([a, b]);
});

test.each([
  [404, 5, "definite"],
  [503, 14, "indefinite"],
])("a confirmed error with status %i is a refusal", async (status, code, outcome) => {
  const { swap } = connect(() =>
    Response.json({ code, message: "reason" }, { status, headers: confirmation }),
  );
  const message = `grpc.${code}: reason`;
  await expect(swap()).rejects.toMatchObject({ name: "RefusedError", message, outcome });
});

test.each([silent, unreachable])("a write without a response is not repeated", async (respond) => {
  vi.useFakeTimers();
  const { members, swap } = connect(respond);
  const error = swap().catch((thrown: unknown) => thrown);
  await vi.advanceTimersByTimeAsync(65_000);
  expect(await error).toMatchObject({ name: "UnansweredError", outcome: "indefinite" });
  expect(members.order()).toEqual([a]);
});

test("an aborted call throws the signal's reason", async () => {
  const abort = new AbortController();
  const { store } = connect(() => {
    abort.abort("enough");
    return silent();
  });
  const options = { anchored: 0, signal: abort.signal };
  await expect(store.call("POST /v3/kv/range", options)).rejects.toBe("enough");
});

test("the option is refused before anything is sent, wherever it cannot hold", async () => {
  const { members, store } = connect(confirmed);
  const put = "POST /v3/kv/put";
  // @ts-expect-error: not a key call
  await expect(store.call("POST /increment", { anchored: 0 })).rejects.toThrow("one of POST /v3");
  // @ts-expect-error: not a key call
  expect(() => store.watch("GET /flags", { anchored: 0 })).toThrow("expected a key call");
  for (const anchored of [true, null, "0", -1, 0.5] as number[])
    await expect(store.call(put, { anchored })).rejects.toThrow("number of recoveries");
  await expect(store.call(put, { anchored: 0, idempotencyKey: "k" })).rejects.toThrow("have none");
  const oblivious = createClient({ members: [a, b], fetch: members.fetch, oblivious: true });
  await expect(oblivious.service().call(put, { anchored: 0 })).rejects.toThrow("not oblivious");
  expect(members.asked).toEqual([]);
});
