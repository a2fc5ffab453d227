import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { developmentCaKey } from "../../../scripts/contracts/kms.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { computeComposeHash } from "../../../scripts/release/composeHash.ts";
import { findForeignFields } from "../../../scripts/release/foreignFields.ts";
import { findChangedFields, findProviderForm } from "../../../scripts/release/providerFile.ts";
import { examineFile } from "../../../scripts/verify/audit/examineFile.ts";
import { sharedFolder } from "../../support/folders.ts";
import { runCommand } from "../run.ts";

const folder = sharedFolder();
const [record, output] = [join(folder, "releases.json"), join(folder, "file.json")];
const kmsCaKey = developmentCaKey(0).slice(2);
const listPorts = (...ports: number[]) => ports.map((port) => ({ port, pp: false }));
let file: string;

async function render(...values: readonly string[]): Promise<string> {
  const { code, complaint } = await runCommand([
    ...["app-compose", "--release", "1.0.0", "--record", record, "--output", output],
    ...["--kms-ca-key", `0x${kmsCaKey}`, `CONTRACT_ADDRESS=0x${"5f".repeat(20)}`],
    ...["RPC_URLS=https://a.example", ...values],
  ]);
  expect(code, complaint).toBe(0);
  return readFileSync(output, "utf8");
}

beforeAll(async () => {
  await recordPlaceholderRelease(folder, "1.0.0");
  file = await render();
});

test.each([
  ["TLS=attested", { port_policy: { ports: listPorts(8080, 8090, 8181), restrict_mode: true } }],
  [
    "PUBLIC_ROUTES=GET /status",
    { port_policy: { ports: listPorts(80, 8080, 8090, 8181), restrict_mode: true } },
  ],
  ["HEALTH_FILE=/run/health/status", { requirements: { health_check: true } }],
  ["DOCKER_SOCKET=/var/run/docker.sock", { port_policy: { restrict_mode: false } }],
  ["PROXY_PROTOCOL_FROM=10.0.0.0/8", { port_policy: { ports: [{ pp: true }, { pp: true }] } }],
])("the file with %s is complete, and passes verify and compose-hash", async (value, fields) => {
  const text = await render(value);
  expect(JSON.parse(text)).toMatchObject({ manifest_version: "3", init_script: [], ...fields });
  expect(await examineFile(text, record)).toMatchObject({
    release: { changedFields: [] },
    kmsCaKey,
  });
  expect(await runCommand(["compose-hash", output, "--strict"])).toMatchObject({ code: 0 });
});

test.each([
  ["init_script", ["id"]],
  ["runner", "bash"],
  ["key_provider", "local"],
  ["key_provider_id", "ab".repeat(32)],
  ["kms_enabled", false],
  ["local_key_provider_enabled", true],
])("another %s is refused, even without a deployment to compare with", async (name, value) => {
  const changed = { ...JSON.parse(file), [name]: value };
  expect(findForeignFields(changed)).toEqual([expect.stringContaining(name)]);
  expect(await examineFile(JSON.stringify(changed), record)).toMatchObject({
    release: { changedFields: [name] },
  });
});

test.each([
  ["key_provider_id", undefined],
  ["key_provider_id", developmentCaKey(1).slice(2)],
  ["port_policy", { ports: listPorts(8080, 8090), restrict_mode: true }],
  ["port_policy", { ports: [{ port: 8080, pp: true }], restrict_mode: false }],
  ["requirements", { ephemeral_data_disk: true }],
])("a provider cannot change %s to %j", (name, value) => {
  const changed = JSON.stringify({ ...JSON.parse(file), [name]: value });
  expect(findChangedFields(JSON.parse(changed), JSON.parse(file))).toEqual([name]);
  expect(findProviderForm(file, computeComposeHash(Buffer.from(changed)))).toBeNull();
});
