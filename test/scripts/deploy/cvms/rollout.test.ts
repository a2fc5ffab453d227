/** The order of restarts, and requests to a provider whose outcome the command did not learn. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { awaitHealth } from "../../../../scripts/deploy/cvms/awaitMember.ts";
import { readBootRecord, recordBoot } from "../../../../scripts/deploy/cvms/bootRecords.ts";
import { createCvm } from "../../../../scripts/deploy/cvms/newMembers.ts";
import type { Cvm, Provider } from "../../../../scripts/deploy/cvms/provider.ts";
import { updateMembers } from "../../../../scripts/deploy/cvms/rollingRestart.ts";
import { listMembers, type Rollout } from "../../../../scripts/deploy/cvms/rollout.ts";
import { changeImage, updateMember } from "../../../../scripts/deploy/cvms/updateMember.ts";
import { productionImages } from "../../../../scripts/release/osImages.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { serveHttp } from "../../../support/servers.ts";

const [image] = productionImages;
const address = `0x${"12".repeat(20)}` as const;
const composeHash = `0x${"ab".repeat(32)}` as const;
const gateway = "gateway.test";
const machine = {
  name: "m1",
  region: null,
  device: null,
  gateway,
  hasRoom: true,
  images: [{ ...image, version: null }],
};
const placement = { member: "node1", machine, image };
const cvm: Cvm = {
  id: "cvm1",
  machine: "m1",
  state: "running",
  status: "running",
  composeHash,
  instanceId: null,
  gateway,
  osImageHash: null,
  bootError: null,
};
const created = { node1: { machine: "m1", cvm: "cvm1" } };
const variables = { GATEWAY_DOMAIN: gateway };
const member = {
  name: "node1",
  cvm,
  url: null,
  variables,
  isRetired: false,
  hasOtherFile: true,
  isOutdated: true,
};

function makeRollout(provider: Partial<Provider>): Rollout {
  return {
    provider: provider as Provider,
    dir: temporaryFolder(),
    environment: {},
    values: { RPC_URLS: "https://rpc.example" },
    members: ["node1"],
    machines: [machine],
    gateway,
    contract: address,
    owner: address,
    kmsRoot: address,
    fetchOthers: async () => [],
    appCompose: "{}",
    composeHash,
  };
}

function requestedAt(requestedMs: number) {
  return { node1: { machine: "m1", cvm: null, requestedMs } };
}

test("a recent request for a CVM is waited for, and not repeated", async () => {
  const listCvms = vi.fn().mockResolvedValueOnce([]).mockResolvedValue([cvm]);
  const [create, save] = [vi.fn(), vi.fn()];
  await createCvm(makeRollout({ listCvms, create }), requestedAt(Date.now()), placement, save);
  expect(create).not.toHaveBeenCalled();
  expect(save.mock.calls).toEqual([[created]]);
});

test("an old request without effect is repeated, and that is recorded first", async () => {
  const [cvms, save] = [[] as Cvm[], vi.fn()];
  const rollout = makeRollout({
    listCvms: async () => cvms,
    async create(_app, _placement, beforeRequest) {
      await beforeRequest();
      cvms.push(cvm);
    },
  });
  await createCvm(rollout, requestedAt(Date.now() - 3_600_000), placement, save);
  expect(save.mock.calls).toEqual([[requestedAt(expect.any(Number))], [created]]);
});

test("a new CVM is recorded only once the provider lists it", async () => {
  const listCvms = vi
    .fn()
    .mockResolvedValueOnce([])
    .mockResolvedValueOnce([])
    .mockResolvedValue([cvm]);
  const save = vi.fn();
  const rollout = makeRollout({ listCvms, create: async () => undefined });
  await createCvm(rollout, requestedAt(0), placement, save);
  expect(save.mock.calls).toEqual([[created]]);
});

test("an update that fails does not count as the member's last boot", async () => {
  const rollout = makeRollout({
    listCvms: async () => [cvm],
    async update() {
      await recordBoot(rollout, "node1", variables, "0a");
      throw new Error("bad gateway");
    },
  });
  await expect(updateMember(rollout, created, member)).rejects.toThrow("bad gateway");
  expect(readBootRecord(rollout, "node1", variables)).toBeNull();
});

test.each(["update", "changeImage"] as const)(
  "%s waits while the CVM is changing",
  async (request) => {
    const listCvms = vi
      .fn()
      .mockResolvedValueOnce([{ ...cvm, state: "changing" }])
      .mockResolvedValue([cvm]);
    const rollout = makeRollout({
      listCvms,
      [request]: () => Promise.reject(new Error(`sent after poll ${listCvms.mock.calls.length}`)),
    });
    const sending =
      request === "update"
        ? updateMember(rollout, created, member)
        : changeImage(rollout, created, member, image);
    await expect(sending).rejects.toThrow("sent after poll 2");
  },
);

test("the leader restarts last, so that a rollout causes one election", async () => {
  const members = ["node1", "node2", "node3"];
  const restarted: string[] = [];
  const listCvms = async () => members.map((id) => ({ ...cvm, id, instanceId: "ab".repeat(20) }));
  const rollout = {
    ...makeRollout({ listCvms, update: async (_app, name) => void restarted.push(name) }),
    members,
  };
  for (const name of members) {
    const ENDPOINT = await serveHttp((_request, response) => {
      const node = {
        wallet: address,
        bootKey: restarted.includes(name) ? "new" : "old",
        version: "0.7.0",
      };
      response.end(JSON.stringify({ node, role: name === "node2" ? "leader" : "follower" }));
    });
    writeFileSync(join(rollout.dir, `${name}.env`), `ENDPOINT=${ENDPOINT}\n`);
  }
  const placed = Object.fromEntries(members.map((name) => [name, { machine: "m1", cvm: name }]));
  for (const { url } of await listMembers(rollout, placed)) expect(url).toMatch("//127.0.0.1:");
  await updateMembers(rollout, placed);
  expect(restarted).toEqual(["node1", "node3", "node2"]);
});

test("members that have lost the chain all restart, but only once the new endpoints work", async () => {
  const members = ["node1", "node2", "node3"];
  const restarted: string[] = [];
  const newEndpoints = { areWorking: false, checkCount: 0 };
  const listCvms = async () =>
    members.map((id) => ({
      ...cvm,
      id,
      instanceId: "ab".repeat(20),
      composeHash: restarted.includes(id) ? composeHash : (`0x${"cd".repeat(32)}` as const),
    }));
  const rollout = {
    ...makeRollout({ listCvms, update: async (_app, name) => void restarted.push(name) }),
    members,
  };
  for (const name of members) {
    const ENDPOINT = await serveHttp(({ url }, response) => {
      const isNew = restarted.includes(name);
      if (url !== "/status") {
        if (isNew) newEndpoints.checkCount += 1;
        response.statusCode = isNew || restarted.length > 1 ? 503 : 200;
      }
      const chain = isNew
        ? { ageMs: newEndpoints.areWorking ? 0 : null }
        : { ageMs: 3_600_000, problem: "unreachable" };
      const node = { wallet: address, bootKey: isNew ? "new" : "old", version: "0.7.0" };
      response.end(JSON.stringify({ node, role: "follower", chain }));
    });
    writeFileSync(join(rollout.dir, `${name}.env`), `ENDPOINT=${ENDPOINT}\n`);
  }
  const placed = Object.fromEntries(members.map((name) => [name, { machine: "m1", cvm: name }]));
  const updating = updateMembers(rollout, placed);
  await expect.poll(() => newEndpoints.checkCount).toBeGreaterThan(4);
  expect(restarted).toEqual(["node1"]);
  newEndpoints.areWorking = true;
  await updating;
  expect(restarted).toEqual(members);
});

/** A minute passes before the fourth poll. @param getCvm the member's CVM at that poll */
async function awaitOneMember(getCvm: (poll: number) => Partial<Cvm>, respondsFrom: number) {
  let poll = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => (poll < 4 ? 0 : 60_000));
  onTestFinished(() => clock.mockRestore());
  const bootError = "it could not register";
  const rollout = makeRollout({
    listCvms: async () => [{ ...cvm, instanceId: "ab".repeat(20), bootError, ...getCvm(++poll) }],
    start: async () => undefined,
    fetchFile: async () => ({}),
  });
  const ENDPOINT = await serveHttp((_request, response) => {
    response.statusCode = poll < respondsFrom ? 502 : 200;
    response.end(
      JSON.stringify({ node: { wallet: address, bootKey: "a", version: "0.7.0" }, role: "leader" }),
    );
  });
  writeFileSync(join(rollout.dir, "node1.env"), `ENDPOINT=${ENDPOINT}\n`);
  await awaitHealth(rollout, created, "node1");
  return poll;
}

test("a running CVM with a boot error is waited for, because its guest may boot on", async () => {
  expect(await awaitOneMember(() => ({}), 2)).toBe(2);
});

test("the old boot error of a CVM that was just started does not end the run", async () => {
  expect(await awaitOneMember((poll) => (poll < 3 ? { state: "stopped" } : {}), 0)).toBe(3);
});

test("a CVM that stays stopped ends the run with its boot error", async () => {
  await expect(awaitOneMember(() => ({ state: "stopped" }), 0)).rejects.toThrow(
    "does not boot: it could not register",
  );
});

test("a CVM that is changing for a minute does not count as one that cannot boot", async () => {
  expect(await awaitOneMember((poll) => (poll < 5 ? { state: "changing" } : {}), 0)).toBe(5);
});
