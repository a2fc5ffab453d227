/** Login tokens at running members. */
import { expect, test } from "vitest";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { toPut } from "./request.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();

test("a read at a follower keeps a password's token valid at the leader, and an unused token ends", async () => {
  const { serveAll, setClockSpeed, stepClock } = createTestBed(simulator, 2);
  const nodes = await serveAll({ ROOT_PASSWORD: await hashPassword("of root") });
  const [leader = expect.unreachable(), follower = expect.unreachable()] = nodes;
  async function signIn(): Promise<string> {
    const credentials = { name: "root", password: "of root" };
    const { body } = await leader.request("POST /v3/auth/authenticate", credentials);
    return (body as { readonly token: string }).token;
  }
  const send = (node: TestNode, path: string, body: object, authorization: string) =>
    node.request(`POST /v3/${path}`, body, { headers: { authorization } });
  const [busy, unused] = [await signIn(), await signIn()];

  /** Each step is too short for the members to suspect each other, and a write makes them meet after it. */
  async function skipMinutes(minutes: number): Promise<void> {
    for (let passed = 0; passed < minutes; passed += 8) {
      stepClock(8 * 60_000);
      setClockSpeed(1);
      await until(async () =>
        expect((await send(follower, "kv/put", toPut("step"), await signIn())).status).toBe(200),
      );
    }
  }

  await skipMinutes(40);
  await until(async () => {
    await send(follower, "kv/range", { key: btoa("k") }, busy);
    const headers = { authorization: await signIn() };
    expect((await leader.request("GET /log", undefined, { headers })).text).toContain("auth/used/");
  });
  await skipMinutes(24);
  const read = { key: btoa("k"), serializable: true };
  expect((await send(leader, "kv/range", read, busy)).status).toBe(200);
  expect((await send(leader, "kv/range", read, unused)).text).toContain("invalid auth token");
});
