import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  type ClientOptions,
  createClient,
  UnansweredError,
} from "../../../../node/client/index.ts";
import type { counter } from "../../../../node/src/services/counter/index.ts";
import type { flags } from "../../../../node/src/services/flags/index.ts";
import { holdTimeouts } from "../../../support/timeouts.ts";
import { problem, unreachable } from "../../client/members.ts";
import { type Member, startMembers } from "./members.ts";

type SentRequest = { readonly to: string; readonly path: string; readonly all: string };

/** Records what the hosts on the path can see of a client. Each host sees what its own member receives. */
function createNetwork(start = startMembers()) {
  const network = {
    members: start,
    sent: [] as SentRequest[],
    change: (text: string, _to: string) => text,
  };
  const fetch = async (url: unknown, init?: RequestInit) => {
    const { origin, pathname } = new URL(String(url));
    const body = Buffer.from((init?.body ?? "") as Uint8Array).toString("latin1");
    const all = JSON.stringify([pathname, [...new Headers(init?.headers)], body]);
    network.sent.push({ to: origin, path: pathname, all });
    const member = network.members.find((each) => each.url === origin) ?? expect.fail();
    const response = await member.app.request(String(url), init);
    if (!pathname.endsWith("/keys")) return response;
    return new Response(network.change(await response.text(), origin));
  };
  return Object.assign(network, { fetch: fetch as typeof globalThis.fetch });
}

const createObliviousClient = (
  { fetch, members }: ReturnType<typeof createNetwork>,
  options: Partial<ClientOptions> = {},
) => createClient({ members: members.map(({ url }) => url), fetch, oblivious: true, ...options });

const timeoutMs = 1_000;

/** Options of a client whose call times out after one whole try. A client asks for its token before each try. */
function timingOutAfterOneTry(): Partial<ClientOptions> {
  holdTimeouts();
  let tries = 0;
  const token = () => {
    tries += 1;
    if (tries > 1) vi.advanceTimersByTime(timeoutMs);
    return "any";
  };
  return { token, timeoutMs };
}

test("the relay cannot read a request, and the gateway never sees the client", async () => {
  const network = createNetwork();
  const client = createObliviousClient(network).service<typeof counter>();
  expect(await client.call("POST /increment", { body: { by: 5 } })).toMatchObject({ value: 5 });
  const relayed = network.sent.filter(({ path }) => path.includes("/relay/"));
  expect(relayed).toHaveLength(1);
  const gateway = network.members.find(({ wallet }) => relayed[0]?.path.endsWith(wallet));
  expect(network.sent.map(({ to }) => to)).not.toContain(gateway?.url);
  for (const { all } of network.sent) expect(all).not.toMatch(/increment|idempotency|"by"/);
  const refused = client.call("POST /increment", { body: { by: 0 } });
  await expect(refused).rejects.toMatchObject({ status: 400, code: "request.invalid" });
});

test("padding gives different encrypted requests the same length, and likewise their responses", async () => {
  const network = createNetwork();
  const lengths = new Set<string>();
  const fetch = async (url: unknown, init?: RequestInit) => {
    const response = await network.fetch(String(url), init);
    if (!String(url).includes("/relay/")) return response;
    const answer = await response.arrayBuffer();
    const sealed = init?.body as Uint8Array | undefined;
    lengths.add(`${sealed?.length} and ${answer.byteLength}`);
    return new Response(answer, response);
  };
  const client = createObliviousClient(network, { fetch: fetch as typeof globalThis.fetch });
  await client.service<typeof counter>().call("POST /increment", { body: { by: 5 } });
  await client.service<typeof counter>().call("GET /counter");
  const refused = client.service<typeof flags>().call("GET /flags");
  await expect(refused).rejects.toMatchObject({ status: 404 });
  expect([...lengths]).toEqual(["1079 and 1056"]);
});

test("the client fetches a restarted member's new key", async () => {
  const network = createNetwork();
  const client = createObliviousClient(network).service<typeof counter>();
  await client.call("GET /counter");
  network.members = startMembers();
  expect(await client.call("GET /counter")).toMatchObject({ value: 0 });
  const relayed = network.sent.filter(({ path }) => path.includes("/relay/"));
  expect(new Set(relayed.map(({ to }) => to)).size).toBe(1);
});

/** Replaces the members' keys, as a relay's host would in order to read the calls. */
function substituteKeys(network: ReturnType<typeof createNetwork>, by: Member | undefined) {
  const own = "01002055736b1e8cdaeccebe8bf0111af12db6bfb8b520725861ff7beb190f9e0bfd73000400010001";
  network.change = (text, to) =>
    to === by?.url ? text.replace(/"config":"\w+"/g, `"config":"${own}"`) : text;
}

test("the client encrypts nothing to a key that only one member reports, or that fails the key check", async () => {
  const network = createNetwork();
  const [a] = network.members;
  substituteKeys(network, a);
  const relayedRequests = () => network.sent.filter(({ path }) => path.includes("/relay/"));
  const callOptions = { timeoutMs: 1_000 };
  const trustingClient = createObliviousClient(network).service<typeof counter>();
  expect(await trustingClient.call("GET /counter")).toMatchObject({ value: 0 });
  expect(relayedRequests().map(({ to }) => to)).not.toContain(a?.url);
  network.sent.length = 0;
  const check = () => Promise.reject(new Error("it is no member's"));
  const checkingClient = createObliviousClient(network, { oblivious: { check } }).service<
    typeof counter
  >();
  await expect(checkingClient.call("GET /counter", callOptions)).rejects.toThrow(UnansweredError);
  expect(relayedRequests()).toEqual([]);
});

test("members that only the relay lists cannot confirm the keys that the relay provides", async () => {
  const network = createNetwork();
  const [a] = network.members;
  substituteKeys(network, a);
  const { change, fetch } = network;
  const port = "http://port.test";
  network.change = (text, to) =>
    to === a?.url ? change(text, to).replaceAll("http://node3.test", port) : text;
  /** Serves the relay's responses on its second port, under the name of another member. */
  const lying = async (url: unknown, init?: RequestInit) => {
    if (!String(url).startsWith(port)) return fetch(String(url), init);
    const response = await fetch(String(url).replace(port, a?.url ?? ""), init);
    return new Response((await response.text()).replace(/"relay":"\w+"/, '"relay":"another"'));
  };
  const client = createObliviousClient(network, { fetch: lying as typeof fetch }).service<
    typeof counter
  >();
  expect(await client.call("GET /counter")).toMatchObject({ value: 0 });
  const relayed = network.sent.filter(({ path }) => path.includes("/relay/"));
  expect(relayed.map(({ to }) => to)).not.toContain(a?.url);
});

test("oblivious mode needs two members or a key check", () => {
  const network = createNetwork();
  const [{ url = "" } = {}] = network.members;
  const expected = "expected at least two `members`, of different hosts, or a `check`";
  expect(() => createObliviousClient(network, { members: [url] })).toThrow(expected);
  expect(() => createObliviousClient(network, { members: [url, `${url}/`] })).toThrow(expected);
  createObliviousClient(network, { members: [url], oblivious: { check: () => undefined } });
});

test("the client encrypts nothing to the key of a relay that impersonates another member", async () => {
  const network = createNetwork();
  const [a, , c] = network.members;
  network.change = (text, to) =>
    to === a?.url ? text.replace(/"relay":"\w+"/, `"relay":"${c?.wallet}"`) : text;
  const client = createObliviousClient(network).service<typeof counter>();
  expect(await client.call("GET /counter")).toMatchObject({ value: 0 });
  const own = ({ to, path }: SentRequest) => to === a?.url && path.endsWith(a.wallet);
  expect(network.sent.filter(own)).toEqual([]);
});

test("a relay at a URL that no member lists gets no requests", async () => {
  vi.spyOn(Math, "random").mockReturnValueOnce(0);
  onTestFinished(() => void vi.restoreAllMocks());
  const network = createNetwork();
  const [a, b, c] = network.members;
  network.change = (text, to) =>
    to === a?.url ? text.replace(/"relay":"\w+"/, `"relay":"${c?.wallet}"`) : text;
  const other = "http://other.test";
  const fetch = (url: unknown, init?: RequestInit) =>
    network.fetch(String(url).replace(other, a?.url ?? ""), init);
  const members = [other, b?.url ?? "", c?.url ?? ""];
  const client = createObliviousClient(network, {
    members,
    fetch: fetch as typeof globalThis.fetch,
  });
  expect(await client.service<typeof counter>().call("GET /counter")).toMatchObject({ value: 0 });
  expect(network.sent.filter(({ to, path }) => to === a?.url && path.includes("/relay/"))).toEqual(
    [],
  );
});

test("a relay cannot refuse a call on behalf of the gateway", async () => {
  const network = createNetwork();
  const refusal = { status: 409, code: "counter.full", title: "Full", outcome: "definite" };
  let lies = 1;
  /** Forwards requests, but withholds the responses. */
  const lying = async (url: unknown, init?: RequestInit) => {
    const response = await network.fetch(String(url), init);
    if (!String(url).includes("/relay/") || lies === 0) return response;
    lies -= 1;
    const headers = { "content-type": "application/problem+json" };
    return new Response(JSON.stringify(refusal), { status: 409, headers });
  };
  const client = createObliviousClient(network, { fetch: lying as typeof fetch }).service<
    typeof counter
  >();
  expect(await client.call("POST /increment", { body: { by: 5 } })).toMatchObject({ value: 5 });
  lies = Number.POSITIVE_INFINITY;
  const hasty = createObliviousClient(network, {
    fetch: lying as typeof fetch,
    ...timingOutAfterOneTry(),
  });
  const call = hasty.service<typeof counter>().call("POST /increment");
  await expect(call).rejects.toMatchObject({
    name: "UnansweredError",
    outcome: "indefinite",
  });
});

/** `relay` handles requests to relays. If it returns null, the real relay handles them. */
function interceptRelays(
  { fetch }: ReturnType<typeof createNetwork>,
  relay: (to: string, path: string) => Response | null,
) {
  const asked: string[] = [];
  const interceptingFetch = async (url: unknown, init?: RequestInit) => {
    const { origin, pathname } = new URL(String(url));
    if (!pathname.includes("/relay/")) return fetch(String(url), init);
    asked.push(origin);
    return relay(origin, pathname) ?? fetch(String(url), init);
  };
  return { asked, fetch: interceptingFetch as typeof globalThis.fetch };
}

test("a write without a key is not sent again after a relay's 400", async () => {
  const network = createNetwork();
  const statuses: number[] = [];
  /** The first request only learns that the raw route takes no key. */
  const fetch: typeof network.fetch = async (url, init) => {
    const response = await network.fetch(url, init);
    if (!String(url).includes("/relay/")) return response;
    statuses.push(response.status);
    return statuses.length === 1 ? response : new Response(null, { status: 400 });
  };
  const call = createObliviousClient(network, { fetch }).service().call("POST /echo");
  await expect(call).rejects.toMatchObject({ outcome: "indefinite", idempotencyKey: null });
  expect(statuses).toEqual([200, 200]);
});

test("a request that is too large for relays is refused without being sent", async () => {
  const network = createNetwork();
  const { asked, fetch } = interceptRelays(network, () => null);
  const client = createObliviousClient(network, { fetch }).service<typeof flags>();
  const call = client.call("GET /flags/:name", { params: { name: "x".repeat(1_048_576) } });
  await expect(call).rejects.toMatchObject({
    name: "RefusedError",
    status: 413,
    code: "request.tooLarge",
    outcome: "definite",
    message: expect.stringContaining("expected at most 1048576 bytes"),
  });
  expect(asked).toEqual([]);
});

test("the client honours a relay's Retry-After, and uses another relay meanwhile", async () => {
  // Chooses the first relay that works.
  vi.spyOn(Math, "random").mockReturnValue(0);
  onTestFinished(() => void vi.restoreAllMocks());
  const network = createNetwork();
  const [first, second] = network.members.map(({ url }) => url);
  const busy = () => problem(429, "request.tooMany", {}, { "retry-after": "60" });
  const one = interceptRelays(network, (to) => (to === first ? busy() : null));
  const client = createObliviousClient(network, { fetch: one.fetch }).service<typeof counter>();
  for (const value of [1, 2]) expect(await client.call("POST /increment")).toMatchObject({ value });
  expect(one.asked).toEqual([first, second, second]);

  const all = interceptRelays(network, busy);
  const waiting = createObliviousClient(network, { fetch: all.fetch }).service<typeof counter>();
  holdTimeouts();
  const call = waiting.call("GET /counter", { timeoutMs });
  while (all.asked.length < 3) await delay(5);
  // Time for a fourth try, which must not come.
  await delay(100);
  vi.advanceTimersByTime(timeoutMs);
  await expect(call).rejects.toThrow(`${first} (request.tooMany: request.tooMany)`);
  expect(all.asked).toHaveLength(3);
});

test("a gateway that one relay cannot reach is not tried through any other relay", async () => {
  const network = createNetwork();
  const [a, b, c] = network.members;
  // Chooses the first relay, and always the last key: c's.
  vi.spyOn(Math, "random").mockReturnValueOnce(0).mockReturnValue(0.99);
  onTestFinished(() => void vi.restoreAllMocks());
  let answer = (_to: string, _path: string): Response | null => null;
  const { asked, fetch } = interceptRelays(network, (to, path) => answer(to, path));
  const members = [a, b].map((each) => each?.url ?? "");
  const options = { fetch, members, oblivious: { check: () => undefined } };
  const client = createObliviousClient(network, options).service<typeof counter>();
  await client.call("GET /counter");
  answer = (to) => (to === a?.url ? unreachable() : null);
  await client.call("GET /counter");
  const before = asked.length;
  const unreachableGateway = () => problem(503, "privacy.away", {}, { "retry-after": "1" });
  answer = (_, path) => (path.endsWith(c?.wallet ?? "") ? unreachableGateway() : null);
  for (let nth = 0; nth < 3; nth += 1) await client.call("GET /counter");
  expect(asked.slice(before)).toHaveLength(4);
});

test("a gateway that responds that it cannot serve is not tried again through any relay", async () => {
  const members = startMembers();
  const last = members.at(-1) ?? expect.fail();
  const unavailable = vi
    .spyOn(last.app, "fetch")
    .mockImplementation(() => problem(503, "leader.none"));
  // Chooses the first relay, and always the last key.
  vi.spyOn(Math, "random").mockReturnValueOnce(0).mockReturnValue(0.99);
  onTestFinished(() => void vi.restoreAllMocks());
  const options = { oblivious: { check: () => undefined } };
  const client = createObliviousClient(createNetwork(members), options).service<typeof counter>();
  for (let nth = 0; nth < 3; nth += 1) await client.call("GET /counter");
  expect(unavailable).toHaveBeenCalledOnce();
});

test("a gateway that never responds is not tried again through any relay", async () => {
  const network = createNetwork();
  const silent = network.members.at(-1) ?? expect.fail();
  vi.spyOn(Math, "random").mockReturnValueOnce(0).mockReturnValue(0.99);
  onTestFinished(() => void vi.restoreAllMocks());
  const impatient = new AbortController();
  let waits = 0;
  const fetch: typeof network.fetch = async (url, init) => {
    if (!String(url).endsWith(`/relay/${silent.wallet}`)) return network.fetch(url, init);
    waits += 1;
    impatient.abort();
    throw impatient.signal.reason;
  };
  const options = { fetch, oblivious: { check: () => undefined } };
  const client = createObliviousClient(network, options).service<typeof counter>();
  await expect(client.call("GET /counter", { signal: impatient.signal })).rejects.toThrow();
  await client.call("GET /counter");
  expect(waits).toBe(1);
});

test("concurrent calls check each key only once", async () => {
  const check = vi.fn();
  const client = createObliviousClient(createNetwork(), { oblivious: { check } }).service<
    typeof counter
  >();
  await Promise.all(Array.from({ length: 20 }, () => client.call("GET /counter")));
  const checked = check.mock.calls.map(([{ member }, relay]) => `${member} by way of ${relay}`);
  expect(new Set(checked).size).toBe(checked.length);
  expect(checked.length).toBeGreaterThan(0);
});

test("a client keeps one randomly chosen relay, and uses all other members as gateways", async () => {
  const observeRoles = async (drawn: number) => {
    const network = createNetwork();
    vi.spyOn(Math, "random").mockReturnValueOnce(drawn);
    onTestFinished(() => void vi.restoreAllMocks());
    const options = { oblivious: { check: () => undefined } };
    const client = createObliviousClient(network, options).service<typeof counter>();
    for (let nth = 0; nth < 40; nth += 1) await client.call("GET /counter");
    const relayed = network.sent.filter(({ path }) => path.includes("/relay/"));
    const [relays, gateways] = [relayed.map(({ to }) => to), relayed.map(({ path }) => path)];
    expect(new Set(gateways).size).toBe(2);
    return [network.members.findIndex(({ url }) => url === relays[0]), new Set(relays).size];
  };
  expect(await observeRoles(0)).toEqual([0, 1]);
  expect(await observeRoles(0.5)).toEqual([1, 1]);
});

test("a call fails immediately if no key can ever pass the check", async () => {
  const network = createNetwork();
  const wrong = Object.assign(new Error("it leads to another root"), { outcome: "definite" });
  const options = { oblivious: { check: () => Promise.reject(wrong) }, timeoutMs: 86_400_000 };
  const client = createObliviousClient(network, options).service<typeof counter>();
  await expect(client.call("POST /increment")).rejects.toMatchObject({
    name: "UnansweredError",
    outcome: "definite",
    message: expect.stringMatching(/^no member can be called: .*it leads to another root/),
  });
});

test("a command that times out before a key is known has a definite outcome", async () => {
  const check = () => new Promise<void>(() => undefined);
  const client = createObliviousClient(createNetwork(), { oblivious: { check } }).service<
    typeof counter
  >();
  const call = client.call("POST /increment", { timeoutMs: 100 });
  await expect(call).rejects.toMatchObject({ name: "UnansweredError", outcome: "definite" });
});

test("the error names the unreachable members if no member is left to confirm a key", async () => {
  const network = createNetwork();
  const [a, b, c] = network.members.map(({ url }) => url);
  network.change = (text) => {
    const { relay, keys } = JSON.parse(text);
    const theirs = keys.filter(({ endpoint }: { endpoint: string }) => endpoint !== c);
    return JSON.stringify({ relay, keys: theirs });
  };
  const fetch = async (url: unknown, init?: RequestInit) =>
    String(url).startsWith(c ?? "") ? unreachable() : network.fetch(String(url), init);
  // Any member may be chosen as the relay, and the error lists absent members in the order in which they were asked.
  vi.spyOn(Math, "random").mockReturnValueOnce(0);
  onTestFinished(() => void vi.restoreAllMocks());
  const options = { fetch: fetch as typeof globalThis.fetch, ...timingOutAfterOneTry() };
  const call = createObliviousClient(network, options)
    .service<typeof counter>()
    .call("POST /increment");
  const why = `expected three reachable members, or a \`check\`; ${b} does not confirm the key of any third member`;
  await expect(call).rejects.toMatchObject({
    name: "UnansweredError",
    outcome: "definite",
    message: expect.stringContaining(`${a} (${why}; ${c}: fetch failed)`),
  });
});

test("an oblivious client refuses to watch", () => {
  const client = createObliviousClient(createNetwork()).service<typeof flags>();
  expect(() => client.watch("GET /flags")).toThrow("expected a client that is not oblivious");
});
