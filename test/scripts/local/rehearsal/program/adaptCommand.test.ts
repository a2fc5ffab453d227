import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  adaptCommand,
  type Invocation,
} from "../../../../../scripts/local/rehearsal/program/adaptCommand.ts";
import type { RunningRehearsal } from "../../../../../scripts/local/rehearsal/running.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

const rpc = "http://127.0.0.1:464";
const providers = "http://127.0.0.1:466/1,http://127.0.0.1:467,http://127.0.0.1:468/v2/{key}";
const environment = {
  ETH_RPC_URL: rpc,
  PHALA_CLOUD_API_PREFIX: "http://127.0.0.1:2",
  PHALA_CLOUD_API_KEY: "simulated",
};

function adapt(
  line: string,
  change: Partial<Invocation> = {},
  vmmUrls: readonly string[] = [],
  project?: string,
): string {
  const rehearsal: RunningRehearsal = {
    workspace: "/clone/workspace",
    script: "/clone/enter.sh",
    project,
    rpc,
    kms: "0xKMS",
    dir: "/clone/rehearsal",
    basePort: 0,
    appOwner: "0xOWNER",
    machinesUrl: "",
    sharesMachines: true,
    operator: "OPERATOR",
    holders: { bob: "BOB" },
    root: "ROOT",
    vmmUrls,
    pccsUrl: "PCCS",
    environment,
  };
  const file = join(temporaryFolder(), "running.json");
  writeFileSync(file, JSON.stringify(rehearsal));
  const [name = "", ...args] = line.split(" ");
  const invocation = { name, args, cwd: rehearsal.workspace, environment, isInteractive: true };
  return adaptCommand(file, { ...invocation, ...change }).join(" ");
}

test.each([
  [
    "deploy --phala --account me --dir next",
    "--phala --unlocked OPERATOR --dir next --root ROOT --kms 0xKMS --wait --share-machines PCCS_URL=PCCS",
  ],
  ["deploy SITES=https://a.example", "SITES=https://a.example,http://localhost:900"],
  ["guardian --account=me", "--unlocked OPERATOR"],
  ["leave --account bob", "--unlocked BOB"],
  ["workload --rpc http://127.0.0.1:466/1 --account me", `--rpc ${rpc} --unlocked OPERATOR`],
  ["verify --root mine", "--root mine --kms 0xKMS"],
  [`connect --rpc ${rpc}`, `--rpc ${rpc} --root ROOT`],
  ["connect --strict", "--root ROOT --kms 0xKMS --strict"],
  ["connect --port", "--root ROOT --port"],
  [`connect --rpc ${providers}`, `--rpc ${providers} --root ROOT`],
  [`deploy RPC_URLS=${providers}`, `RPC_URLS=${providers}`],
  ["backup --url https://a.prod1.localhost:3", "--url https://a.prod1.localhost:3"],
  ["app -- program --account=me", "-- program --account=me"],
])("a rehearsal runs `%s` with `%s`", (line, expected) => {
  expect(adapt(line)).toBe(expected);
});

test.each([
  ["verify --rpc https://eth.example", "its own chain"],
  ["connect --rpc=http://127.0.0.1:8545", "its own chain"],
  ["deploy --phala RPC_URLS=https://eth.example", "its own chain"],
  [`verify --rpc ${providers},http://127.0.0.1:469`, "its own chain"],
  ["verify --pccs https:pccs.example", "does not contact pccs.example"],
  ["deploy --vmm http://127.0.0.1:9080", "expected --phala"],
  ["deploy --phala BACKUP_S3_ENDPOINT=https://s3.example", "does not contact s3.example"],
  ["restore --cluster http://127.0.0.1:3,https://real.example", "does not contact real.example"],
  ["join --vmm http://127.0.0.1:9080", "expected --phala"],
  ["leave --member-dir /clone/member", "expected a folder in /clone/workspace"],
  ["deploy --phala --dir ../workspace2", "expected a folder in /clone/workspace"],
  ["doctor --dir=/clone/deployment", "expected a folder in /clone/workspace"],
  ["deploy --phala --keystore=key.json", "cannot use --keystore"],
  ["guardian --ledger", "cannot use --ledger"],
  ["release --push", "skip this step"],
])("a rehearsal refuses `%s`", (line, message) => {
  expect(() => adapt(line)).toThrow(message);
});

test("a rehearsal with hosts accepts only its own", () => {
  const hosts = ["http://127.0.0.1:4"];
  expect(adapt(`deploy --vmm ${hosts[0]}`, {}, hosts)).toContain("--root ROOT");
  for (const line of ["deploy --phala", "deploy --vmm http://127.0.0.1:9080"])
    expect(() => adapt(line, {}, hosts)).toThrow(`expected --vmm ${hosts[0]}`);
});

test.each(Object.keys(environment))("a rehearsal refuses commands once %s has changed", (name) => {
  expect(() => adapt("doctor", { environment: { ...environment, [name]: "real" } })).toThrow(name);
});

test("a rehearsal refuses commands outside its workspace, and names the way back", () => {
  expect(() => adapt("doctor", { cwd: "/clone" })).toThrow(". /clone/enter.sh");
});

test("a service's `release` is only recorded, and only in the rehearsal", () => {
  expect(adapt("release --build a --push", {}, [], "/shop")).toBe(
    "--build a --rehearsed /shop --record /clone/rehearsal/releases.json --push",
  );
  for (const option of ["--record=/shop/compose/releases.json", "--check=1.0.0"])
    expect(() => adapt(`release ${option}`, {}, [], "/shop")).toThrow("leave it out");
});
