import { expect, test } from "vitest";
import { createFairQueue } from "../../../../node/src/http/load/fairQueue.ts";
import { toClientNetwork } from "../../../../node/src/runtime/network/addresses.ts";

const { signal } = new AbortController();

/** A queue for many concurrent callers that records the order in which their work ran. */
function createTestQueue(waitingMax = 10_000) {
  const enqueue = createFairQueue(waitingMax);
  const done: string[] = [];
  const ask = (address: string, name: string, until = signal) =>
    enqueue({ address, name, signal: until }, async () => {
      done.push(`${name}@${address}`);
    });
  return { done, ask };
}

test("a flood does not delay other requests, even from behind the same gateway", async () => {
  const { done, ask } = createTestQueue();
  const flood = Array.from({ length: 500 }, () => ask("gateway", "root"));
  await Promise.all([ask("gateway", "anna"), ask("home", "root")]);
  expect(done.length).toBeLessThan(6);
  await Promise.all(flood);
  expect(done.length).toBe(502);
});

test("a full queue refuses the requests of the client with the most queued requests", async () => {
  const { done, ask } = createTestQueue(20);
  const flood = Array.from({ length: 500 }, () => ask("gateway", "root").catch(String));
  const others = ["anna", "bert", "cleo"].map((name) => ask("gateway", name));
  await Promise.all([...others, ask("home", "root")]);
  const refused = (await Promise.all(flood)).filter((each) => each?.includes("are already queued"));
  expect(refused.length).toBeGreaterThan(480 - 5);
  expect(done.length).toBe(504 - refused.length);
});

test("the newest request for a user name waits only for the request that is running", async () => {
  const enqueue = createFairQueue(10_000);
  let before = 0;
  const work = async () => {
    before += 1;
  };
  const requester = { address: "gateway", name: "root", signal };
  const flood = Array.from({ length: 200 }, () => enqueue(requester, work));
  expect(await enqueue(requester, async () => before)).toBe(1);
  await Promise.all(flood);
});

test("an aborted request is not run", async () => {
  const { done, ask } = createTestQueue();
  const leaving = new AbortController();
  const first = ask("home", "root");
  const left = expect(ask("home", "anna", leaving.signal)).rejects.toThrow(
    "too many slow requests",
  );
  leaving.abort();
  await Promise.all([first, left]);
  expect(done).toEqual(["root@home"]);
});

test("IPv6 addresses in one /64 count as one network", () => {
  expect(toClientNetwork("2001:db8:1:2:3:4:5:6")).toBe(toClientNetwork("2001:db8:1:2::7"));
  expect(toClientNetwork("2001:db8:1:2::7")).not.toBe(toClientNetwork("2001:db8:1:3::7"));
  expect(toClientNetwork("::ffff:10.0.0.1")).not.toBe(toClientNetwork("::ffff:10.0.0.2"));
});
