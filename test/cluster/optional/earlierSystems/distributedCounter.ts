/** The distributed counter: three members with keys from dstack, whose leader a contract names. */
import { DstackClientV0 } from "@phala/dstack-sdk";
import { expect } from "vitest";
import { guestSocket } from "../../../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../../../scripts/clusterAccess/record.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { main as status } from "../../../../scripts/lab/status.ts";
import { main as verify } from "../../../../scripts/verify/main.ts";
import {
  call,
  chain,
  cluster,
  expectEventually,
  getUrl,
  having,
  here,
  type Json,
  leader,
  pluck,
  read,
  readAtEach,
  sendRequest,
  soon,
  there,
  third,
} from "./fixture.ts";
import { late, type Row, row } from "./row.ts";
import { failover, runDoctor, withPermissions } from "./scenarios.ts";

const contract = () => membershipReader(chain(), cluster.deployment.contract);
const local = () => ["--data-dir", cluster.layout.dataDir];
const agent = () =>
  new DstackClientV0(guestSocket(readRecord(cluster.layout.record)?.socketDir ?? "", "node2"));
const follower = async () => ((await leader()) === here ? there : here);

export const distributedCounter: readonly Row[] = [
  row("D1", "/status names one leader", async () => {
    const roles = async () => (await readAtEach("/status")).map(({ role }) => role).sort();
    await soon(roles).toEqual(["follower", "follower", "leader"]);
    await soon(async () => {
      const all = await readAtEach("/status");
      const wallet = all.find((one) => one.is_leader)?.wallet_address;
      return all.map((one) => one.current_leader === wallet && one.last_leader_heartbeat > 0);
    }).toEqual([true, true, true]);
    await expectEventually("/status", { total_active_nodes: 3, required_votes: 2 });
  }),
  row("D2", "/counter returns the sum of the increments", async () => {
    const { value } = await read("/counter");
    await call("POST /increment", { by: 5 });
    expect(await read("/counter")).toMatchObject({
      value: value + 5,
      is_leader: expect.any(Boolean),
    });
    await expectEventually("/status", { counter_value: value + 5 }, third);
  }),
  row("D3", "a follower forwards /increment, or names the leader", async () => {
    const postIncrement = async () =>
      (await sendRequest("POST /increment?forward=false", {}, { at: await follower() })).status;
    await soon(postIncrement).toBe(421);
    const { value } = await call("POST /increment", {}, { at: await follower() });
    expect(await read("/counter", third)).toMatchObject({ value });
  }),
  row("D4", "/members lists the contract's members", async () => {
    const { members } = await contract().membership();
    expect(await pluck("/members", "wallet")).toEqual(members.map(({ wallet }) => wallet));
  }),
  row("D5", "/log lists each increment", async () => {
    const { operation_id: index, new_value: value } = await call("POST /increment");
    await expectEventually(`/log?from=${index}&limit=1`, { entries: [{ index, result: value }] });
    const operation = expect.objectContaining({ operation_id: index, new_value: value });
    await expectEventually("/log", { operations: expect.arrayContaining([operation]) });
  }),
  row("D6", "/health reports healthy at every member", async () => {
    expect(await readAtEach("/health")).toMatchObject(
      Array(3).fill({ ok: true, status: "healthy" }),
    );
  }),
  row("D7", "/wallet-info names the wallet that the contract lists", async () => {
    const { address, instance_id: instanceId } = await read("/wallet-info", here);
    expect(await read("/members")).toEqual(having({ wallet: address, instanceId }));
    expect((await contract().membership()).members).toEqual(having({ wallet: address }));
  }),
  row("D8", "each member has a token of the membership contract", async () => {
    for (const { tokenId, wallet } of await read("/members")) {
      expect(await contract().token(BigInt(tokenId))).toMatchObject({ wallet, revoked: false });
    }
  }),
  row(
    "D9",
    "a restarted node derives the same wallet, without a private key in its configuration",
    late(async () => {
      const before = await pluck("/members", "wallet");
      const { lost } = await failover();
      expect(before).toContain((await read("/wallet-info", lost)).address);
    }),
  ),
  row("D10", "the other members have verified a member's quote", async () => {
    const verdicts = async () => (await pluck("/members", "attestation")).sort();
    await soon(verdicts).toEqual(["self", "verified", "verified"]);
  }),
  row("D11", "dstack's SDK gets deterministic keys and a quote from the simulator", async () => {
    const [one, again] = [await agent().getKey("mine"), await agent().getKey("mine")];
    expect([one.key.length, one.key]).toEqual([32, again.key]);
    expect((await agent().getQuote("hello")).quote).toContain(Buffer.from("hello").toString("hex"));
  }),
  row(
    "D12",
    "two votes of no confidence replace a dead leader",
    late(async () => {
      const { lost, value, raised, mandates } = await failover();
      expect(raised.value).toBe(value + 1);
      expect(raised.leader).not.toBe(getUrl(lost));
      const { voters } = mandates.find(({ reason }: Json) => reason === "no-confidence");
      expect(voters.length).toBeGreaterThanOrEqual(2);
    }),
  ),
  row("D13", "all members have the same log", async () => {
    const { index } = await call("POST /increment");
    const hashes = async () =>
      (await readAtEach(`/log?from=${index}&limit=1`)).map(({ entries }) => entries[0]?.hash);
    await soon(hashes).not.toContain(undefined);
    expect(new Set(await hashes()).size).toBe(1);
  }),
  row("D15", "one command tests the cluster", async () => {
    await soon(async () => (await status(local())).exitCode).toBe(0);
  }),
  row("D16", "one command tests the enclaves", async () => {
    const { instance_id: id } = await agent().info();
    expect((await read("/wallet-info")).instance_id).toContain(id);
    await soon(async () => (await verify(["--root", "dev", ...local()])).exitCode).toBe(0);
  }),
  row(
    "D18",
    "a member that was killed recovers its state",
    late(async () => {
      const { lost, raised } = await failover();
      await expectEventually("/counter?consistency=local", { value: raised.value }, lost);
    }),
  ),
  row("D19", "Prometheus metrics count increments", async () => {
    await call("POST /increment", {}, { at: there });
    expect(await read("/metrics")).toMatch(/http_requests_total\{.*"\/increment".*\} [1-9]/);
  }),
  row(
    "D20",
    "with authentication enabled, a call needs a token",
    late(() =>
      withPermissions(async ({ root, anna }) => {
        const fetchStatus = async (headers: Json) =>
          (await sendRequest("GET /counter", undefined, { at: there, headers })).status;
        await soon(() => fetchStatus({})).toBe(401);
        await soon(() => fetchStatus({ authorization: anna })).toBe(403);
        expect(await fetchStatus({ authorization: root })).toBe(200);
        expect(await read("/status", there)).toMatchObject({ counter_value: null });
      }),
    ),
  ),
  row("D22", "followers also serve reads, and there is only one leader at a time", async () => {
    const { value } = await call("POST /increment");
    await expectEventually(
      "/counter?consistency=local",
      { value, consistency: "local" },
      await follower(),
    );
  }),
  row("D24", "doctor checks a local cluster", async () => {
    const checks = ["local cluster", "contract"].map((check) => ({ check, result: "well" }));
    expect(await runDoctor()).toEqual(having(...checks));
  }),
];
