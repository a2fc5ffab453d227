/** Compares the simulated VMM with responses of dstack's own. DSTACK_RECORDED names their folder, which is not part of this project. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { VmmConditions } from "../../../../scripts/local/rehearsal/simulatedVmm.ts";
import { createIdleVmm } from "../../../support/idleVmm.ts";

const { DSTACK_RECORDED: folder = "" } = process.env;
const read = (name: string) => readFileSync(join(folder, "real-host/recorded", name), "utf8");
const readLines = (name: string) =>
  read(name)
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
const file = { manifest_version: 2, name: "app", runner: "docker-compose" };

/** A VMM of the recorded version, with one running VM. */
async function createHost(conditions: VmmConditions = {}) {
  const { vmm, all } = createIdleVmm({ isOld: true, ...conditions });
  async function call(method: string, body: object = {}) {
    const request = { method: "POST", body: JSON.stringify(body) };
    const response = await vmm.request(`/prpc/${method}?json`, request);
    return { status: response.status, body: JSON.parse(await response.text()) };
  }
  const { request } = readLines("vmm-calls.jsonl").find(({ path }) => path.includes("CreateVm"));
  await call("CreateVm", { ...request, compose_file: JSON.stringify(file), encrypted_env: "00" });
  return { vmm, call, vm: all[0] ?? expect.fail("the recorded request has created no VM") };
}

/** Replaces each value by its type, and each list by its first item. */
function toShape(value: unknown): unknown {
  if (Array.isArray(value)) return value.slice(0, 1).map(toShape);
  if (value === null || typeof value !== "object") return value === null ? null : typeof value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, toShape(item)]));
}

describe.skipIf(folder === "")("the simulated VMM", () => {
  test("has only fields that the real one has, with the same types", async () => {
    const { call } = await createHost();
    const calls = readLines("vmm-calls.jsonl").filter(({ status }) => status === 200);
    const requests = {
      GetMeta: {},
      ListImages: {},
      Status: {},
      GetAppEnvEncryptPubKey: { app_id: "11".repeat(20) },
      UpdateVm: { id: "vm" },
      ShutdownVm: { id: "vm" },
      StopVm: { id: "vm" },
      StartVm: { id: "vm" },
    };
    for (const [method, body] of Object.entries(requests)) {
      const { response } = calls.find(
        ({ path, response }) =>
          path === `/prpc/${method}?json` && (method !== "Status" || response.vms[0]?.instance_id),
      );
      const own = await call(method, body);
      expect({ method, shape: toShape(response) }).toMatchObject({ shape: toShape(own.body) });
    }
  });

  test("fails with the real one's statuses", async () => {
    const { call, vmm } = await createHost();
    // Only the simulated one refuses an unknown field.
    const cases = readLines("vmm-errors-and-stand-in.jsonl").filter(
      ({ request }) => !("unknown" in request),
    );
    expect(cases.map(({ method }) => method)).toContain("GetSealedEnvPubKey");
    for (const { method, request, real } of cases) {
      const { status } = await (method === "logs"
        ? vmm.request(`/logs?id=${request.id}`)
        : call(method, request));
      expect([method, status]).toEqual([method, real.status]);
    }
  });

  test("has the defaults that dstack's guide leaves", async () => {
    const { call } = await createHost({ unset: ["kms_url", "[gateway]"] });
    const { GetMeta, GetAppEnvEncryptPubKey } = JSON.parse(read("vmm-by-the-guide.json"));
    const { base_domain, port } = GetMeta.gateway;
    expect((await call("GetMeta")).body.gateway).toMatchObject({ base_domain, port });
    const { status, body } = await call("GetAppEnvEncryptPubKey", { app_id: "11".repeat(20) });
    expect([status, body.error.split(":")[0]]).toEqual([
      400,
      GetAppEnvEncryptPubKey.error.split(":")[0],
    ]);
  });

  test("refuses the fields of HEALTH_FILE", async () => {
    const { call } = await createHost();
    const real = readLines("vmm-calls.jsonl").find(
      ({ path, status }) => path.includes("UpdateVm") && status !== 200,
    );
    const compose_file = JSON.stringify({ ...file, requirements: { health_check: true } });
    const { status, body } = await call("UpdateVm", { id: "vm", compose_file });
    expect([real.status, real.response.error]).toEqual([
      status,
      expect.stringContaining(body.error),
    ]);
  });

  test("keeps a boot error while the VM runs, after it has exited, and after a stop", async () => {
    const { call, vm } = await createHost();
    const recorded = readLines("vmm-calls.jsonl").flatMap(({ response }) => response?.vms ?? []);
    const steps = {
      running: () => undefined,
      exited: () => vm.stop(),
      stopped: () => call("StopVm", { id: "vm" }),
    };
    for (const [status, step] of Object.entries(steps)) {
      const { boot_error } = recorded.find((one) => one.status === status && one.boot_error);
      vm.bootError = boot_error;
      await step();
      expect((await call("Status")).body.vms).toMatchObject([{ status, boot_error }]);
    }
  });
});
