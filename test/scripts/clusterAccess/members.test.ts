/** Commands prefer healthy members, and move on when one fails. */
import { expect, onTestFinished, test, vi } from "vitest";
import { checkHealth, orderByHealth } from "../../../scripts/clusterAccess/health.ts";
import { MemberError, openMembers } from "../../../scripts/clusterAccess/members.ts";
import { serveHttp } from "../../support/servers.ts";

const healthy = () => serveHttp((_request, response) => response.end('{"health":"true"}'));
const cutOff = () =>
  serveHttp((_request, response) => response.writeHead(503).end('{"detail":"no leader"}'));
const paused = () => serveHttp(() => undefined);
const dead = () => serveHttp((request) => request.socket.destroy());

test("an unhealthy member is described with the reason that it reports", async () => {
  expect(await checkHealth(await cutOff())).toBe("no leader");
  expect(await checkHealth(`${await healthy()}/`)).toBeNull();
});

test("a healthy member is tried before members that are dead, paused or partitioned", async () => {
  const unhealthy = [await dead(), await paused(), await cutOff()];
  const good = await healthy();
  expect(await orderByHealth([...unhealthy, good])).toEqual([good, ...unhealthy]);
});

test.each(["{}", "<html></html>"])(
  "a server that returns 200 with %s is reported, and comes last",
  async (body) => {
    const [wrong, good] = [
      await serveHttp((_request, response) => response.end(body)),
      await healthy(),
    ];
    const problem = `${wrong} is not a member of a cluster`;
    const onNotMember = vi.fn();
    expect(await checkHealth(wrong, { onNotMember })).toContain(problem);
    expect(onNotMember).toHaveBeenCalledWith(expect.stringContaining(problem));
    expect(await orderByHealth([wrong, good])).toEqual([good, wrong]);
  },
);

test("the order of members is unchanged if no member is healthy", async () => {
  const members = [await cutOff(), await dead()];
  expect(await orderByHealth(members)).toEqual(members);
});

test("a single member is not checked", async () => {
  const paths: unknown[] = [];
  const member = await serveHttp(({ url }, response) => response.end(String(paths.push(url))));
  expect(await orderByHealth([member])).toEqual([member]);
  expect(paths).toEqual([]);
});

/** Each member fails with its errors, one for each request, and then serves. */
function failing(errors: Readonly<Record<string, Error[]>>) {
  const asked: string[] = [];
  async function request(member: string): Promise<string> {
    const name = member.slice("http://".length, -1);
    asked.push(name);
    const error = errors[name]?.shift();
    if (error !== undefined) throw error;
    return name;
  }
  return {
    asked,
    request,
    failover: openMembers(Object.keys(errors).map((name) => `http://${name}/`)),
  };
}

const failure = (reason: string, isTemporary = false) => new MemberError(reason, { isTemporary });

test("a member that failed is tried last for later requests", async () => {
  const { asked, request, failover } = failing({ a: [failure("down")], b: [] });
  expect([await failover.send(request), await failover.send(request)]).toEqual(["b", "b"]);
  expect(asked).toEqual(["a", "b", "b"]);
});

test("a write with an unknown outcome is not repeated, and the next request goes elsewhere", async () => {
  const { asked, request, failover } = failing({ a: [failure("lost")], b: [] });
  await expect(failover.send(request, { kind: "write" })).rejects.toMatchObject({
    name: "UnansweredError",
    outcome: "indefinite",
  });
  expect(asked).toEqual(["a"]);
  expect(await failover.send(request)).toBe("b");
});

test("a write moves on from a member that refuses the connection", async () => {
  const cause = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
  const refusal = new MemberError("down", { cause, isTemporary: false });
  const { request, failover } = failing({ a: [refusal], b: [] });
  expect(await failover.send(request, { kind: "write" })).toBe("b");
});

test("failover waits and retries only after a temporary failure", async () => {
  const waitMs = 600_000;
  const electing = failing({ a: [failure("down"), failure("down")], b: [failure("later", true)] });
  expect(await electing.failover.send(electing.request, { waitMs })).toBe("b");
  const down = failing({ a: [failure("a is down")], b: [failure("b is down")] });
  await expect(down.failover.send(down.request, { waitMs })).rejects.toMatchObject({
    message: "no member can be called: http://a (a is down), http://b (b is down)",
    outcome: "definite",
    cause: failure("b is down"),
  });
});

test("a request without a timeout fails over from a paused member", async () => {
  const members = [await paused(), await healthy()];
  const respondingMember = await openMembers(members).send((member, signal) =>
    fetch(member, { signal }).then(
      () => member,
      (error: unknown) => Promise.reject(failure(String(error))),
    ),
  );
  expect(respondingMember).toBe(members[1]);
});

test("a stream stays at an unhealthy member until another one is healthy", async () => {
  let checks = 0;
  const other = await serveHttp((_request, response) => {
    checks += 1;
    response.writeHead(checks === 1 ? 503 : 200).end('{"health":"true"}');
  });
  const member = await cutOff();
  const failover = openMembers([member, other]);
  const { signal, stop } = failover.watch(member);
  onTestFinished(stop);
  await expect.poll(() => signal.aborted).toBe(true);
  expect(checks).toBeGreaterThan(1);
  expect(await failover.send(async (next) => next)).toBe(other);
});
