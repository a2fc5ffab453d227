/** The client of Phala Cloud against the simulated service, in one process. No CVM boots. */
import { randomBytes, randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { developmentCaKey, developmentRootKey } from "../../../../scripts/contracts/kms.ts";
import { findSizeProblems } from "../../../../scripts/deploy/cvms/memberProblems.ts";
import { withOtherMachines } from "../../../../scripts/deploy/cvms/offers.ts";
import { openPhala, type PhalaOptions } from "../../../../scripts/deploy/cvms/phala.ts";
import { PhalaError } from "../../../../scripts/deploy/cvms/phalaApi.ts";
import type { App, Cvm, Image, Machine } from "../../../../scripts/deploy/cvms/provider.ts";
import { rootKeyToAddress } from "../../../../scripts/deploymentState/kms.ts";
import type { Cvms, SimulatedCvm } from "../../../../scripts/local/rehearsal/cvms.ts";
import { decryptEnvironment } from "../../../../scripts/local/rehearsal/environmentKey.ts";
import { createPhalaConditions } from "../../../../scripts/local/rehearsal/phalaCatalog.ts";
import { hashFile } from "../../../../scripts/local/rehearsal/phalaMeasuredFile.ts";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { createSimulatedPhala } from "../../../../scripts/local/rehearsal/simulatedPhala.ts";
import { productionImages } from "../../../../scripts/release/osImages.ts";
import { toPhalaFile } from "../../../../scripts/release/phalaFile.ts";
import { toProviderFile } from "../../../../scripts/release/providerFile.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const [kms, contract] = [`0x${"11".repeat(20)}`, `0x${"22".repeat(20)}`] as const;
const [oldImage] = productionImages;
const apiKey = "phak_test";
const nothing = async () => undefined;
const releaseFields = {
  manifest_version: 2,
  runner: "docker-compose",
  docker_compose_file: "services: { node: {} }",
  allowed_envs: ["SECRET"],
  kms_enabled: true,
  gateway_enabled: true,
  local_key_provider_enabled: false,
  no_instance_id: false,
  secure_time: true,
  public_logs: false,
  public_sysinfo: false,
  public_tcbinfo: true,
};

function toApp(appCompose: string): App {
  const kmsRoot = rootKeyToAddress(developmentRootKey(0)) as App["kmsRoot"];
  return {
    contract,
    owner: contract,
    kmsRoot,
    appCompose,
    composeHash: `0x${hashFile(appCompose)}`,
  };
}

function makeApp(fields = {}, rootEpoch = 0): App {
  return toApp(
    toPhalaFile(
      JSON.stringify({ ...releaseFields, ...fields }),
      developmentCaKey(rootEpoch).slice(2),
    ),
  );
}

function createIdleCvms(): Cvms {
  const all: SimulatedCvm[] = [];
  return {
    all,
    readRootEpoch: async () => 0,
    lose: () => expect.fail(),
    async create(settings) {
      const cvm: SimulatedCvm = {
        ...settings,
        id: randomUUID(),
        status: "stopped",
        instanceId: randomBytes(20).toString("hex"),
        bootError: "",
        bootCount: 0,
        start: () => Object.assign(cvm, { status: "running", bootCount: cvm.bootCount + 1 }),
        stop: () => Object.assign(cvm, { status: "stopped" }),
      };
      all.push(cvm);
      return cvm;
    },
  };
}

type Sent = {
  readonly path: string;
  readonly body: Readonly<Record<string, unknown>>;
  readonly headers: Headers;
};
type Hook = (sent: Sent, forward: (changes?: object) => Promise<Response>) => Promise<Response>;

async function createCloud(options: Partial<PhalaOptions> = {}) {
  const [cvms, conditions, dir] = [createIdleCvms(), createPhalaConditions(3), temporaryFolder()];
  const service = createSimulatedPhala({
    cvms,
    conditions,
    kms,
    apiKey,
    gatewayPort: 443,
    dishonesty: new Set(),
  });
  let hook: Hook = (_, forward) => forward();
  const provider = await openPhala({
    chainId: 8_453,
    kms,
    values: {},
    ...options,
    dir,
    environment: {
      PHALA_CLOUD_API_KEY: apiKey,
      PHALA_CLOUD_API_PREFIX: "http://127.0.0.1:1/api/v1/",
    },
    fetch(url, init) {
      const body = JSON.parse(String(init?.body ?? "{}"));
      const path = new URL(String(url)).pathname.replace("/api/v1", "");
      return hook({ path, body, headers: new Headers(init?.headers) }, async (changes) =>
        service.request(
          url,
          changes ? { ...init, body: JSON.stringify({ ...body, ...changes }) } : init,
        ),
      );
    },
  });
  const machines = await provider.listMachines();
  const place = (number: number, image: Image = oldImage) => ({
    member: `node${number}`,
    machine: machines[number % machines.length] as Machine,
    image,
  });
  return {
    provider,
    cvms,
    conditions,
    place,
    intercept(next: Hook) {
      hook = next;
    },
    find: async (number: number) => (await provider.listCvms(contract))[number - 1] as Cvm,
    create(number: number, app = makeApp(), image: Image = oldImage) {
      writeFileSync(join(dir, `node${number}.env`), `SECRET=${number}\n`);
      return provider.create(app, place(number, image), nothing);
    },
  };
}

test("an offer has the hash of the file as it was sent, and creates nothing", async () => {
  const { provider, place, cvms } = await createCloud();
  expect(await provider.offerCvm(makeApp(), place(1))).toEqual({
    composeHash: makeApp().composeHash,
    osImageHash: oldImage.hash,
    device: place(1).machine.device,
  });
  expect(cvms.all).toEqual([]);
});

test.each([
  [{ teepod_id: 21 }, /status 422, .*teepod_id.* \(request [\w-]+\)/],
  [{ node: "prod1-vmm" }, /ERR-01-001/],
  [
    { compose_file: { ...releaseFields, tproxy_enabled: true } },
    /body\.compose_file: .*tproxy_enabled/,
  ],
])("a refused request is explained: %#", async (changes, message) => {
  const { provider, place, intercept } = await createCloud();
  intercept(({ path }, forward) => forward(path === "/cvms" ? changes : undefined));
  await expect(provider.offerCvm(makeApp(), place(1))).rejects.toThrow(message);
});

const small = { values: { NODE_MEMORY_LIMIT: "1536MiB" } };
const withDatabase = { ...small, furtherServices: { services: { db: { image: "db" } } } };

test.each([
  [2, small],
  [4, { values: { NODE_MEMORY_LIMIT: "1537MiB" } }],
  [4, { values: { NODE_MEMORY_LIMIT: "" } }],
  [4, { values: { ...small.values, DOCKER_SOCKET: "/var/run/docker.sock" } }],
  [4, withDatabase],
])("a CVM gets %i GB for %j", async (memory, deployment) => {
  const { create, find } = await createCloud(deployment);
  await create(1);
  expect((await find(1)).size).toEqual({ memory, disk: 20 });
});

test("the smallest CVM must be resized before it gets a higher limit or other containers", async () => {
  const { create, find } = await createCloud(small);
  await create(1);
  const members = [{ name: "node1", cvm: await find(1) }];
  const usual = { values: { NODE_MEMORY_LIMIT: "3584MiB" } };
  expect(findSizeProblems(small, "phala", members)).toEqual([]);
  expect(findSizeProblems(usual, "phala", members).join()).toMatch("NODE_MEMORY_LIMIT needs 4 GB");
  expect(findSizeProblems(withDatabase, "phala", members).join()).toMatch("containers needs 4 GB");
  expect(findSizeProblems(usual, "vmm", members)).toEqual([]);
});

test("a member is added after its cluster's image was delisted, and no other restarts", async () => {
  const { provider, create, find, cvms, conditions } = await createCloud();
  await create(1);
  conditions.listedImages.add(newerImage.name).delete(oldImage.name);
  await expect(create(2)).rejects.toMatchObject({ code: "ERR-03-006" });
  await create(2, makeApp(), newerImage);
  expect(await find(2)).toMatchObject({
    machine: "prod3",
    state: "running",
    osImageHash: newerImage.hash,
    instanceId: cvms.all[1]?.instanceId,
    size: { memory: 4, disk: 20 },
  });
  expect(
    cvms.all.map((cvm) => [cvm.bootCount, decryptEnvironment(cvm.appId, cvm.encryptedEnv)]),
  ).toEqual([
    [1, { SECRET: "1" }],
    [1, { SECRET: "2" }],
  ]);
  await provider.changeImage(makeApp(), "node1", await find(1), newerImage, nothing);
  expect(cvms.all[0]).toMatchObject({ image: newerImage, bootCount: 2 });
});

test("a member with a new file begins with the old one, and only if it can be updated", async () => {
  const { provider, place, create, find, cvms } = await createCloud();
  await create(1);
  await expect(provider.offerCvm(makeApp({}, 1), place(2))).rejects.toMatchObject({
    code: "ERR-03-040",
  });
  await expect(create(2, makeApp({}, 1))).rejects.toMatchObject({ code: "ERR-03-040" });
  expect(cvms.all).toHaveLength(1);
  const next = makeApp({ allowed_envs: ["SECRET", "OTHER"], requirements: { health_check: true } });
  await create(2, next);
  await provider.update(next, "node2", await find(2), nothing);
  expect(await provider.fetchFile(await find(2))).toEqual(JSON.parse(next.appCompose));
  expect(cvms.all.map(({ bootCount }) => bootCount)).toEqual([1, 2]);
  await provider.update(makeApp(), "node2", await find(2), nothing);
  expect(cvms.all[1]?.appCompose).toBe(makeApp().appCompose);
});

test("a member is copied from a running CVM rather than a dead one, if that file still boots", async () => {
  const { provider, create, find, cvms, conditions } = await createCloud();
  const [old, next] = [makeApp(), makeApp({ allowed_envs: ["SECRET", "OTHER"] })];
  for (const number of [1, 2]) await create(number);
  await provider.update(next, "node2", await find(2), nothing);
  conditions.deadHosts.set((await find(2)).machine, { status: "unknown", isOffered: false });
  await create(0, { ...next, bootableHashes: [old.composeHash] });
  expect(cvms.all[2]?.appCompose).toBe(old.appCompose);
  await create(3, { ...next, bootableHashes: [] });
  expect(cvms.all[3]?.appCompose).toBe(next.appCompose);
});

test("a CVM with the name and the file of 0.4.0 can be started, joined and upgraded", async () => {
  const { provider, place, create, find, cvms } = await createCloud();
  const changes = {
    name: "",
    features: ["kms", "tproxy-net"],
    tproxy_enabled: true,
    storage_fs: "zfs",
  };
  const measure = (file: string) => toProviderFile(file, { layout: "compact", changes });
  const makeOldApp = (fields: object) => {
    const appCompose = JSON.stringify({ ...releaseFields, name: "dstack-cluster", ...fields });
    return { ...toApp(measure(appCompose)), appCompose };
  };
  const app = makeOldApp({});
  const old = await cvms.create({
    name: "cluster-22222222-node1-rep-1",
    appId: contract.slice(2),
    machine: "prod1",
    domain: "prod1.localhost",
    image: oldImage,
    appCompose: measure(app.appCompose),
    encryptedEnv: "",
  });
  await provider.update(app, "node1", await find(1), nothing);
  expect(old).toMatchObject({ status: "stopped", encryptedEnv: expect.stringMatching(/./) });
  await provider.start(await find(1));
  expect((await provider.offerCvm(app, place(2))).composeHash).toBe(app.composeHash);
  await create(2, app);
  const next = makeOldApp({ allowed_envs: [] });
  await provider.update(next, "node1", await find(1), nothing);
  expect(await provider.listCvms(contract)).toMatchObject(
    [next, app].map(({ composeHash }) => ({ state: "running", composeHash })),
  );
});

test("a request for a CVM is not sent again after its response was lost", async () => {
  const { create, intercept, cvms } = await createCloud();
  let commitCount = 0;
  intercept(async ({ body }, forward) => {
    const response = await forward();
    if (!("token" in body)) return response;
    commitCount += 1;
    return new Response("<html>", { status: 504 });
  });
  for (const number of [1, 2]) {
    await expect(create(number)).rejects.toThrow("may still take effect");
    await create(number);
  }
  expect([commitCount, cvms.all.length]).toEqual([2, 2]);
});

test("a member gets no second CVM while the list lacks its first", async () => {
  const { create, intercept, cvms } = await createCloud();
  await create(1);
  await create(2);
  intercept(async ({ path }, forward) => {
    if (path !== "/cvms/paginated") return await forward();
    const { items } = JSON.parse(await (await forward()).text());
    return Response.json({ items: items.slice(0, 1), pages: 1 });
  });
  await expect(create(2)).rejects.toMatchObject({ code: "ERR-01-004" });
  expect(cvms.all).toHaveLength(2);
});

test("a lagging KMS, an outage and a rate limit are waited for", async () => {
  const { create, intercept, cvms, conditions } = await createCloud();
  conditions.kmsLagMs = Number.POSITIVE_INFINITY;
  const [queryFailures, commitFailures] = [[503], [429, 468]];
  intercept(async ({ body }, forward) => {
    const status = ("token" in body ? commitFailures : queryFailures).shift();
    const response = status === undefined ? await forward() : new Response("", { status });
    if (response.status === 409) conditions.kmsLagMs = 0;
    return response;
  });
  await create(1);
  expect([cvms.all.length, conditions.kmsLagMs, commitFailures]).toEqual([1, 0, []]);
});

test("the account's limits count its existing CVMs and its credit", async () => {
  const { provider, create, conditions, intercept } = await createCloud();
  conditions.cvmCountMax = 3;
  expect(await provider.findLimitProblems(3)).toEqual([]);
  await create(1);
  conditions.creditDollars = 0;
  expect(await provider.findLimitProblems(0)).toEqual([]);
  expect(await provider.findLimitProblems(3)).toEqual([
    expect.stringContaining("CVMs leaves 2, and the new members need 3"),
    expect.stringContaining("no credit"),
  ]);
  intercept(async ({ path }, forward) =>
    path === "/auth/me" ? new Response("", { status: 403 }) : forward(),
  );
  expect(await provider.findLimitProblems(4)).toEqual([expect.stringContaining("CVMs leaves 3")]);
});

test("a running CVM counts as changing while its instance id is unknown", async () => {
  const { create, find, intercept } = await createCloud();
  await create(1);
  intercept(async ({ path }, forward) =>
    path.endsWith("/attestation") ? Response.json({ tcb_info: null }) : forward(),
  );
  expect(await find(1)).toMatchObject({ state: "unreachable", instanceId: null });
});

test("a failed boot shows its error and the end of its log, whose server gets no API key", async () => {
  const { provider, create, find, cvms, intercept } = await createCloud();
  await create(1);
  Object.assign(cvms.all[0] ?? {}, {
    status: "stopped",
    bootError: `${"x\n".repeat(150)}\u001b[31mno keys`,
  });
  const keys: unknown[] = [];
  intercept(({ path, headers }, forward) => {
    if (path.startsWith("/logs/")) keys.push(headers.get("x-api-key"));
    return forward();
  });
  expect((await find(1)).bootError).toMatch(/x x no keys$/);
  expect(await provider.fetchBootLog(await find(1))).toBe(`${"x\n".repeat(99)}no keys`);
  expect(keys).toEqual([null]);
});

test("a response that lacks a needed field names it", async () => {
  const { provider, intercept } = await createCloud();
  intercept(async () => Response.json({ items: [{ name: "other" }], pages: 1, cursor: null }));
  await expect(provider.listCvms(contract)).rejects.toThrow(/\/cvms\/paginated.*items\.0\.status/);
});

test.each([
  [404, "ERR-12-009"],
  [409, "ERR-12-005"],
])("a key that is refused with %i %s is not waited for", async (status, code) => {
  const { create, intercept } = await createCloud();
  intercept(async ({ path }, forward) =>
    path.includes("/pubkey/") ? Response.json({ error_code: code }, { status }) : forward(),
  );
  await expect(create(1)).rejects.toThrow(code);
});

test("requests name the KMS contract by the slug that the cloud lists for its address", async () => {
  const { create, conditions, cvms } = await createCloud();
  conditions.kmsSlug = "fast-eth";
  await create(1);
  expect(cvms.all).toHaveLength(1);
});

test("a KMS contract that the cloud does not list is refused by the free checks", async () => {
  const { provider, place, intercept } = await createCloud();
  const items = [{ slug: "eth", chain_id: 1, contract_address: kms }];
  intercept(async ({ path }, forward) => (path === "/kms" ? Response.json({ items }) : forward()));
  await expect(provider.offerCvm(makeApp(), place(1))).rejects.toThrow("lists no KMS");
  const [check] = provider.checkKeys(makeApp(), [{ machine: "prod1", image: oldImage.name }]);
  await expect(check).rejects.toThrow("lists no KMS");
});

test("a further member waits until the first CVM has settled", async () => {
  const { create, intercept, cvms } = await createCloud();
  await create(1);
  const statuses = ["starting", "starting"];
  intercept(({ path }, forward) => {
    if (path === "/cvms/paginated")
      Object.assign(cvms.all[0] ?? {}, { status: statuses.shift() ?? "running" });
    return forward();
  });
  await create(2);
  expect(cvms.all).toHaveLength(2);
});

test.each([
  { change: { app_id: "ee".repeat(20) }, states: [] },
  { change: { deleted_at: "2027-01-01" }, states: [] },
  { change: { in_progress: true }, states: ["changing"] },
  { change: { in_progress: true, status: "stopped" }, states: ["changing"] },
  { change: { vm_uuid: null }, states: null },
  { change: { compose_hash: null }, states: null },
  { change: { node_info: null }, states: null },
])("a listed CVM with $change gives the states $states", async ({ change, states }) => {
  const { provider, create, intercept } = await createCloud();
  await create(1);
  intercept(async ({ path }, forward) => {
    if (path !== "/cvms/paginated") return await forward();
    const { items } = JSON.parse(await (await forward()).text());
    return Response.json({ items: [{ ...items[0], ...change }], pages: 1 });
  });
  const listing = provider.listCvms(contract);
  if (states === null) await expect(listing).rejects.toThrow("try again later");
  else expect((await listing).map(({ state }) => state)).toEqual(states);
});

test.each([
  { change: { compose_hash: "ee".repeat(32) }, kmsChange: {}, error: "with the compose hash" },
  { change: { os_image_hash: "ee".repeat(32) }, kmsChange: {}, error: "with the OS image" },
  { change: {}, kmsChange: { chain_id: 1 }, error: "from another KMS" },
  { change: {}, kmsChange: { kms_contract_address: contract }, error: "from another KMS" },
])(
  "no CVM is created if it is prepared with $change and the KMS $kmsChange",
  async ({ change, kmsChange, error }) => {
    const { cvms, create, intercept } = await createCloud();
    intercept(async ({ path }, forward) => {
      if (path !== "/cvms") return await forward();
      const prepared = JSON.parse(await (await forward()).text());
      return Response.json({
        ...prepared,
        ...change,
        kms_info: { ...prepared.kms_info, ...kmsChange },
      });
    });
    await expect(create(1)).rejects.toThrow(error);
    expect(cvms.all).toEqual([]);
  },
);

test("a chain, a KMS or an instance type that Phala Cloud lacks is refused", async () => {
  await expect(createCloud({ chainId: 10 })).rejects.toThrow("--rpc is on chain 10");
  await expect(createCloud({ kms: contract })).rejects.toThrow("check --kms");
  const { provider, intercept } = await createCloud();
  intercept(async ({ path }, forward) =>
    path === "/instance-types" ? Response.json({ result: [] }) : await forward(),
  );
  await expect(provider.describeCvm()).rejects.toThrow("does not offer the instance type");
});

test("a refusal suggests other machines only if the machine may be its cause", async () => {
  const { provider, place } = await createCloud();
  const machines = await provider.listMachines();
  const explain = (code: string) => {
    const refusal = new PhalaError("create a CVM", { status: 400, code, reason: "refused" });
    return String(withOtherMachines(refusal, place(1), machines));
  };
  expect(explain("ERR-02-002")).toContain("--device");
  expect(explain("ERR-04-001")).not.toContain("--device");
});
