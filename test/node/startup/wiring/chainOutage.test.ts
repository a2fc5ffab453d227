/** Three members and an app that is granted by its id, while some or all members cannot read the chain. */
import { expect, test } from "vitest";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { toAnyVersionUser } from "../../../../node/src/stateMachine/etcd/anyVersion.ts";
import { findAppPrefix } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { type AdmissionResult, admit } from "../../../../scripts/clusterAccess/admit.ts";
import { UnavailableError } from "../../../../scripts/clusterAccess/request.ts";
import { toPut } from "./request.ts";
import { createTestBed, startOwnSimulator, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const hourMs = 3_600_000;
const appId = "a1".repeat(20);
const grant = { user: toAnyVersionUser(appId), role: "private" };
const secret = toPut(`${findAppPrefix(grant.user)}secret`, "s");
const variables = {
  TLS: "attested",
  HEARTBEAT_MS: "200",
  CHAIN_POLL_MS: "200",
  ROOT_PASSWORD: await hashPassword("secret"),
  CHAIN_GRACE_MS: `${72 * hourMs}`,
};

async function startCluster() {
  const bed = createTestBed(simulator, 3);
  const { chain } = bed;
  const app = await startOwnSimulator({ args: ["--app-id", appId, "--device", "other"] });
  const nodes = (await bed.serveAll(variables)) as readonly [TestNode, TestNode, TestNode];
  const signIn = ({ config }: TestNode) =>
    admit(new URL(config.endpoint), { agent: app.sockets[0], contract: config.contractAddress });
  const untilBlind = (node: TestNode) =>
    until(async () => expect((await node.status()).chain).toHaveProperty("problem"));
  return {
    ...bed,
    nodes,
    signIn,
    setGrants(workloads: typeof chain.workloads): void {
      chain.workloads = workloads;
      chain.mine();
    },
    skip(ms: number): void {
      bed.stepClock(ms);
      bed.setClockSpeed(1);
    },
    async blind(node: TestNode): Promise<void> {
      chain.blind.add((await node.status()).node.wallet ?? expect.unreachable());
      await untilBlind(node);
    },
    async stopChain(): Promise<void> {
      chain.isDown = true;
      await Promise.all(nodes.map(untilBlind));
    },
    untilServed: (node: TestNode) =>
      until(async () => {
        const identity = await signIn(node);
        expect((await post(node, identity, "/v3/kv/put", secret)).text).toContain("revision");
        return identity;
      }, 250),
  };
}

function post(node: TestNode, identity: AdmissionResult, path: string, body: object) {
  return node.request(`POST ${path}`, body, { cert: identity.certificate, key: identity.key });
}

test("CHAIN_GRACE_MS: every member renews an app for that long, then gives the reason, and returns with the chain", async () => {
  const { chain, nodes, serve, setGrants, stopChain, skip, signIn, untilServed } =
    await startCluster();
  const [leader, follower, first] = nodes;
  setGrants([grant]);
  await untilServed(first);
  await stopChain();
  skip(70 * hourMs);
  for (const node of nodes) await untilServed(node);

  await first.stop();
  const restarted = await serve(variables, { instance: 2 });
  await untilServed(restarted);
  skip(1.6 * hourMs);
  const identity = await untilServed(follower);
  const lease = (await post(follower, identity, "/v3/lease/grant", { TTL: 6_000 })).body as {
    ID: string;
  };
  expect((await leader.status()).role).toBe("leader");

  skip(0.5 * hourMs);
  for (const node of [leader, follower, restarted]) {
    await until(async () =>
      expect((await node.request("GET /health")).text).toContain('"condition":"chain"'),
    );
    await expect(signIn(node)).rejects.toThrow(UnavailableError);
    await expect(signIn(node)).rejects.toThrow("within CHAIN_GRACE_MS (72 h)");
    for (const [path, body] of [
      ["/v3/kv/put", secret],
      ["/v3/kv/range", { key: secret.key }],
      ["/v3/watch", { create_request: { key: secret.key } }],
      ["/v3/lease/grant", { TTL: 60 }],
      ["/v3/lease/keepalive", { ID: lease.ID }],
      ["/v3/lease/revoke", { ID: lease.ID }],
      ["/v3/kv/compaction", { revision: 1 }],
      ["/v3/lock/lock", { name: secret.key, lease: lease.ID }],
      ["/increment", {}],
      ["/admission", {}],
    ] as const) {
      const { text } = await post(node, identity, path, body);
      expect(text, path).toContain("has not read the chain for too long");
      expect(text, path).toMatch(/code":14|node\.unavailable/);
    }
  }

  chain.isDown = false;
  for (const node of [leader, follower, restarted]) await node.waitUntilHealthy();
  expect((await post(restarted, identity, "/v3/kv/put", secret)).status).toBe(200);
});

test("restarts do not spread the age of a member that has been blind for longer", async () => {
  const { nodes, serve, setGrants, blind, stopChain, skip, untilServed } = await startCluster();
  const [leader, longBlind, follower] = nodes;
  setGrants([grant]);
  await untilServed(longBlind);
  await blind(longBlind);
  skip(73 * hourMs);
  await untilServed(leader);
  await stopChain();
  await follower.stop();
  await untilServed(await serve(variables, { instance: 2 }));
  expect((await longBlind.request("GET /health")).status).toBe(503);
});

test("a member without grants stays healthy after its grace period", async () => {
  const { chain, serve, stepClock, setClockSpeed } = createTestBed(simulator);
  const node = await serve();
  chain.isDown = true;
  stepClock(2 * hourMs);
  setClockSpeed(1);
  expect((await node.request("POST /increment")).status).toBe(200);
  await node.waitUntilHealthy();
});

test("a leader that alone cannot read the chain hands over, and follows the others' grants and revocations", async () => {
  const { chain, nodes, setGrants, blind, skip, signIn, untilServed } = await startCluster();
  const [blindMember, other] = nodes;
  const untilLater = (check: () => unknown) =>
    until(async () => {
      try {
        await check();
      } catch (error) {
        skip(30_000);
        throw error;
      }
    }, 500);
  setGrants([grant]);
  await untilServed(other);
  setGrants([]);
  await until(() =>
    expect(signIn(blindMember)).rejects.toMatchObject({ condition: "unknownWorkload" }),
  );
  await blind(blindMember);
  await expect(signIn(blindMember)).rejects.toThrow(UnavailableError);
  skip(300_000);
  await untilLater(() =>
    expect(blindMember.lines.map(({ sentence }) => sentence).join()).toContain(
      "hands over to a member",
    ),
  );
  await until(async () => expect((await blindMember.status()).role).toBe("follower"));

  setGrants([grant]);
  await untilServed(other);
  skip(60_000);
  const identity = await untilServed(blindMember);

  chain.versionStatus = "notAllowed";
  skip(1_200_000);
  await untilLater(() => expect(signIn(blindMember)).rejects.toThrow("cannot judge the workload"));
  const read = () => post(blindMember, identity, "/v3/kv/range", { key: secret.key });
  expect((await read()).status).toBe(200);
  setGrants([]);
  await until(async () => expect((await read()).text).toContain("permission denied"), 250);
});
