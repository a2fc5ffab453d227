import { expect, test } from "vitest";
import { z } from "zod";
import { memberUrl, postPinned } from "../../../scripts/clusterAccess/request.ts";
import { signInAtAnyMember } from "../../../scripts/clusterAccess/signIn.ts";
import { serveHttp } from "../../support/servers.ts";

const respondWith = (status: number) =>
  serveHttp((_request, response) => response.writeHead(status).end(`{"detail":"${status}"}`));

function signIn(members: readonly string[]): Promise<string> {
  return signInAtAnyMember(members, async (member, signal) => {
    await postPinned(memberUrl(member, "/login"), {}, { pin: null, signal }, z.object({}));
    return member;
  });
}

test("signing in moves on from members that are dead or cut off", async () => {
  const dead = await serveHttp((request) => request.socket.destroy());
  const good = await respondWith(200);
  expect(await signIn([dead, await respondWith(503), good])).toBe(good);
});

test("a refusal to sign in is final", async () => {
  await expect(signIn([await respondWith(401), await respondWith(200)])).rejects.toThrow("401");
});
