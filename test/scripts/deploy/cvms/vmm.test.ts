import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { nodeCountMax } from "../../../../scripts/clusterAccess/ports.ts";
import { developmentRootKey } from "../../../../scripts/contracts/kms.ts";
import type { App, Cvm, Machine } from "../../../../scripts/deploy/cvms/provider.ts";
import { openVmm } from "../../../../scripts/deploy/cvms/vmm.ts";
import { rootKeyToAddress } from "../../../../scripts/deploymentState/kms.ts";
import type { SimulatedCvm } from "../../../../scripts/local/rehearsal/cvms.ts";
import { decryptEnvironment } from "../../../../scripts/local/rehearsal/environmentKey.ts";
import {
  openEnvironment,
  signSealingKey,
} from "../../../../scripts/local/rehearsal/sealedEnvironment.ts";
import { productionImages } from "../../../../scripts/release/osImages.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { createIdleVmm } from "../../../support/idleVmm.ts";

const appId = "c0".repeat(20);
const [image] = productionImages;
const oldImage = { ...image, name: "dstack-0.5.8" };
const variables = { RPC_KEYS: "secret", LOG_LEVEL: "" };
const app: App = {
  contract: `0x${appId}`,
  owner: `0x${appId}`,
  kmsRoot: rootKeyToAddress(developmentRootKey(1)),
  appCompose: JSON.stringify({ manifest_version: 2, name: "app", runner: "docker-compose" }),
  composeHash: `0x${"00".repeat(32)}`,
};
const proceed = async () => {};

function createHost({ rootEpoch = 1, environment = {}, conditions = {} } = {}) {
  const { all, vmm } = createIdleVmm(conditions, rootEpoch);
  const dir = temporaryFolder();
  writeFileSync(join(dir, "node1.env"), "RPC_KEYS=secret\nLOG_LEVEL=\n");
  /** By method, a response that replaces the next one. */
  const responses = new Map<string, Response>();
  const provider = openVmm({
    urls: ["http://localhost"],
    values: {},
    osImages: [image.hash],
    dir,
    environment,
    async fetch(url, request) {
      const [, method = ""] = /prpc\/(\w+)/.exec(String(url)) ?? [];
      const response = responses.get(method);
      responses.delete(method);
      return response ?? (await vmm.request(String(url), request));
    },
  });
  async function deploy(name: string = image.name) {
    const machine = (await provider.listMachines())[0] as Machine;
    await provider.create(app, { member: "node1", machine, image: { ...image, name } }, proceed);
    return { vm: all[0] as SimulatedCvm, cvm: (await provider.listCvms(app.contract))[0] as Cvm };
  }
  return { all, provider, responses, deploy };
}

test("the environment is encrypted in the way that the CVM's image can read", async () => {
  const { provider, deploy } = createHost();
  const { vm, cvm } = await deploy(oldImage.name);
  expect(decryptEnvironment(appId, vm.encryptedEnv)).toEqual(variables);

  await provider.changeImage(app, "node1", cvm, image, proceed);
  expect(await openEnvironment(appId, vm.sealedEnv ?? "")).toEqual(variables);
  expect(await provider.listCvms(app.contract)).toMatchObject([
    { state: "running", osImageHash: image.hash },
  ]);
});

test.each([image.name, oldImage.name])(
  "no CVM with %s gets secrets for another root's key",
  async (name) => {
    const { all, deploy } = createHost({ rootEpoch: 0 });
    await expect(deploy(name)).rejects.toThrow("is not signed by the KMS root");
    expect(all).toEqual([]);
  },
);

test("a key with an old signature is refused", async () => {
  const { responses, deploy } = createHost();
  responses.set("GetSealedEnvPubKey", Response.json(signSealingKey(appId, 1)));
  vi.setSystemTime(Date.now() + 3_600_000);
  onTestFinished(() => void vi.useRealTimers());
  await expect(deploy()).rejects.toThrow("expected at most 300 s");
});

test("a KMS that does not know the app yet is waited for", async () => {
  const { responses, deploy } = createHost();
  responses.set("GetSealedEnvPubKey", new Response("unknown app", { status: 400 }));
  expect((await deploy()).cvm.state).toBe("running");
});

test("a member runs again if the VMM refuses its new image", async () => {
  const { provider, responses, deploy } = createHost();
  const { vm, cvm } = await deploy();
  responses.set("UpdateVm", new Response("no space", { status: 400 }));
  await expect(provider.changeImage(app, "node1", cvm, oldImage, proceed)).rejects.toThrow(
    "no space",
  );
  expect(vm).toMatchObject({ status: "running", image });
});

test("a host reports its free places, and a CVM's console", async () => {
  const { provider, deploy } = createHost();
  const { vm, cvm } = await deploy();
  expect(await provider.findLimitProblems(nodeCountMax - 1)).toEqual([]);
  expect(await provider.findLimitProblems(nodeCountMax)).toHaveLength(1);
  vm.bootError = "no keys";
  expect(await provider.fetchBootLog(cvm)).toContain("no keys");
});

test("CVM_MEMORY and CVM_DISK choose the size", async () => {
  const { deploy } = createHost({ environment: { CVM_MEMORY: "6144", CVM_DISK: "0.5tb" } });
  expect((await deploy()).cvm).toMatchObject({ size: { memory: 6, disk: 512 } });
  expect(() => createHost({ environment: { CVM_DISK: "big" } })).toThrow("CVM_DISK is big");
});

test("a VMM of 0.6.0 gets the environment that it knows, and refuses the file of HEALTH_FILE beforehand", async () => {
  const { provider, deploy } = createHost({ conditions: { isOld: true } });
  const { vm, cvm } = await deploy();
  expect(decryptEnvironment(appId, vm.encryptedEnv)).toEqual(variables);
  expect(await provider.offerUpdate(app, cvm)).toBe(cvm.composeHash);
  const file = { ...JSON.parse(app.appCompose), requirements: { health_check: true } };
  const withHealth = { appCompose: JSON.stringify(file) };
  await expect(provider.offerUpdate(withHealth, cvm)).rejects.toThrow(/health_check.*HEALTH_FILE/);
  await expect(createHost().provider.offerUpdate(withHealth, cvm)).resolves.toMatch(/^0x/);

  const busy = createHost();
  busy.responses.set("GetComposeHash", new Response("busy", { status: 503 }));
  await expect(busy.provider.offerUpdate(withHealth, cvm)).rejects.toThrow(/status 503: busy$/);
});

test.each(["kms_urls", "gateway_urls", "[gateway]"])(
  "a host whose vmm.toml lacks %s offers no CVM",
  async (name) => {
    const { provider } = createHost({ conditions: { unset: [name] } });
    const machine = (await provider.listMachines())[0] as Machine;
    await expect(provider.offerCvm(app, { member: "node1", machine, image })).rejects.toThrow(name);
  },
);

test("the check of a key tells a KMS that is not reached, or a missing image, from an app that is not known yet", async () => {
  const conditions = { unset: [] as string[] };
  const { provider, responses, deploy } = createHost({ conditions });
  const { cvm } = await deploy();
  const check = () => Promise.all(provider.checkKeys(app, [{ machine: cvm.machine, image: cvm }]));
  await check();
  responses.set("GetSealedEnvPubKey", new Response("unknown app", { status: 400 }));
  await expect(check()).rejects.toMatchObject({ name: "Error" });
  const hopeless = (text: string) => ({
    name: "HopelessError",
    message: expect.stringContaining(text),
  });
  responses.set("ListImages", Response.json({ images: [] }));
  await expect(check()).rejects.toMatchObject(hopeless("lacks the image"));
  conditions.unset.push("kms_url");
  await expect(check()).rejects.toMatchObject(hopeless("kms_url"));
});

test("a VM that has exited counts as stopped, and starts again with an update", async () => {
  const { provider, deploy } = createHost();
  const { vm, cvm } = await deploy();
  vm.stop();
  expect(await provider.listCvms(app.contract)).toMatchObject([
    { state: "stopped", status: "exited" },
  ]);
  await provider.update(app, "node1", cvm, proceed);
  expect(vm.status).toBe("running");
});

test("the log of an unknown VM is not blamed on the VMM's URL", async () => {
  const { provider, responses, deploy } = createHost();
  const { cvm } = await deploy();
  await expect(provider.fetchBootLog({ ...cvm, id: "gone" })).rejects.toThrow("404: VM not found");
  responses.set("GetMeta", new Response("", { status: 404 }));
  await expect(provider.listMachines()).rejects.toThrow("expected the URL of a VMM");
});

test("a VMM that does not respond is named, with the way to go on without it", async () => {
  const provider = openVmm({
    urls: ["http://localhost"],
    values: {},
    osImages: [image.hash],
    dir: temporaryFolder(),
    environment: {},
    fetch: () => Promise.reject(new Error("the connection was refused")),
  });
  await expect(provider.listMachines()).rejects.toThrow(
    /http:\/\/localhost does not respond: .*leave it out of --vmm/,
  );
});
