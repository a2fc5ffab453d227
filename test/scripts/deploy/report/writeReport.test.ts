import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseDeployOptions } from "../../../../scripts/deploy/cli.ts";
import { openProvider } from "../../../../scripts/deploy/cvms/openProvider.ts";
import { collectState } from "../../../../scripts/deploy/report/collectState.ts";
import { recordFetch } from "../../../../scripts/deploy/report/exchanges.ts";
import { withFailureReport } from "../../../../scripts/deploy/report/failureReport.ts";
import {
  createObserver,
  createRecorder,
  type Recorder,
} from "../../../../scripts/deploy/report/recorder.ts";
import { writeReport } from "../../../../scripts/deploy/report/writeReport.ts";
import {
  type Deployment,
  writeDeployment,
} from "../../../../scripts/deploymentState/deployment.ts";
import { UsageError } from "../../../../scripts/lib/command.ts";
import { observeEndpoint } from "../../../../scripts/lib/runObserver.ts";
import { printError } from "../../../../scripts/lib/terminal.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const contract = `0x${"c1".repeat(20)}` as const;
const deployment: Deployment = {
  chainId: 8_453,
  kms: `0x${"a1".repeat(20)}`,
  contract,
  release: "1.0.0",
  values: {},
  gateway: null,
  devices: "any",
  osImages: [],
  composeHashes: [],
  members: { node1: null },
  instances: {},
  jobBook: false,
  founder: null,
  contracts: {},
  lost: [],
};

function exchange(recorder: Recorder, path: string, reply: unknown, init: RequestInit = {}) {
  const send = async () => Response.json(reply, { headers: { "x-request-id": "r1" } });
  return recordFetch(recorder, send)(`http://localhost${path}`, init);
}

async function write(recorder: Recorder, errors: readonly unknown[] = [], options = {}) {
  return readFileSync(
    await writeReport(recorder, { command: "deploy", options, errors, result: {} }),
    "utf8",
  );
}

const parseOptions = (dir: string) =>
  parseDeployOptions(["--dir", dir, "--rpc", "http://localhost:1", "--dry-run"]);

test("no secret is in the report, wherever it comes from and however an error repeats it", async () => {
  const recorder = createRecorder(temporaryFolder());
  const planted: string[] = [];
  const plant = (end = '/+ü"z') => {
    planted.push(`${planted.length}PLANTEDsecret${end}`);
    return `${planted.at(-1)}`;
  };
  const save = (name: string, text: string) => writeFileSync(join(recorder.dir, name), text);
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const name of [
    "PHALA_CLOUD_API_KEY",
    "DSTACK_VMM_TOKEN",
    "DSTACK_VMM_AUTH_PASSWORD",
    "PRIVATE_KEY",
  ])
    vi.stubEnv(name, plant());
  for (const name of ["root-password", "backup-key.txt", "keystore-password"])
    save(name, `${plant()}\n`);
  save(
    "node1.env",
    `RPC_KEYS=${plant()},${plant()}\nBACKUP_S3_CREDENTIALS=${plant()}:${plant()}\n`,
  );
  save(".node2.booted.env", `DATABASE_PASSWORD=${plant()}\nLOG_LEVEL=info\n`);
  const values = {
    RPC_URLS: `https://localhost/v2/${plant("")}`,
    ROOT_PASSWORD: "scrypt:abcd:abcd",
  };
  await writeDeployment(recorder.dir, { ...deployment, values });
  const options = {
    rpc: `https://me:${plant("")}@localhost/?k=${plant("")}`,
    passwordFile: join(recorder.dir, "keystore-password"),
    values: { ROOT_PASWORD: plant() },
  };
  const reply = {
    token: plant(),
    details: [{ field: "commit_token", value: plant() }],
    logs: { serial: `https://localhost/log?sig=${plant("")}` },
  };
  const body = JSON.stringify({ encrypted_env: plant("e".repeat(900)), sealed_env: plant() });
  await exchange(recorder, "/cvms", reply, {
    body,
    headers: { authorization: `Bearer ${plant()}` },
  });
  const echoes = planted.flatMap((secret) => [
    secret.slice(0, 600),
    encodeURIComponent(secret),
    JSON.stringify(secret).slice(1, -1),
    Buffer.from(secret).toString("hex"),
    ...["", "a", "ab"].map((start) => Buffer.from(start + secret).toString("base64")),
  ]);
  await exchange(recorder, "/echo", { echoes });
  const text = await write(
    recorder,
    [new Error("public_sysinfo", { cause: new Error(echoes.join(" ")) })],
    options,
  );
  expect(text).not.toMatch(/PLANTED|abcd:abcd/);
  expect(text).toContain("public_sysinfo");
  const left = JSON.parse(text).requests[1].reply.echoes;
  expect(left).toEqual(echoes.map(() => expect.stringMatching(/^.{0,3}REDACTED.{0,3}$/)));
});

test("another program's variables do not change the report", async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("EDITOR_USE_TOKEN", "true");
  vi.stubEnv("GRAFANA_PASSWORD", "node");
  vi.stubEnv("BACKUP_PASSWORD", "node");
  vi.stubEnv("DATABASE_URL", "postgres://node:node@localhost/shop");
  const error = "node1 has listed: true";
  expect(await write(createRecorder(temporaryFolder()), [error])).toContain(error);
});

test("control characters are escaped in the file, and keep their meaning in its JSON", async () => {
  const error = "a\u202eb\u009bc";
  const text = await write(createRecorder(temporaryFolder()), [new Error(error)]);
  expect(text).toContain(String.raw`a\u202eb\u009bc`);
  expect(JSON.parse(text).errors[0].message).toBe(error);
});

test("the account and its other apps are left out, even one whose file names this cluster", async () => {
  const recorder = createRecorder(temporaryFolder());
  recorder.plan = { ...deployment, memberCount: 1 };
  const own = { app_id: contract.slice(2), name: "ours", creator: { name: "PRIVATE" } };
  const other = { app_id: "PRIVATE", configuration: { compose_file: `PRIVATE ${contract}` } };
  await exchange(recorder, "/cvms/paginated?page=1", { items: [own, other], pages: 1 });
  await exchange(recorder, "/prpc/Status?json", { vms: [other] });
  await exchange(recorder, "/auth/me", {
    renamed: { mail: "PRIVATE" },
    credits: { balance: "98765.4" },
  });
  await exchange(recorder, "/workspaces/PRIVATE/quotas", { team_slug: "PRIVATE", limit: 7 });
  const text = await write(recorder, ["PRIVATE@example.com is suspended"]);
  expect(text).not.toMatch(/PRIVATE|98765/);
  expect(text).toMatch(/"ours".*"limit": 7/s);
});

test("repeated polls are counted, and changing replies are bounded", async () => {
  const recorder = createRecorder("");
  for (let poll = 0; poll < 30; poll += 1) {
    await exchange(recorder, "/same", {});
    expect(await (await exchange(recorder, "/changing", poll)).json()).toBe(poll);
  }
  const [same, ...changing] = recorder.exchanges;
  expect(same).toMatchObject({ count: 30, requestId: "r1" });
  expect(changing.map(({ reply }) => reply)).toEqual([0, 1, 2, 3, 4, 5, 24, 25, 26, 27, 28, 29]);
});

test("collecting ends although nobody responds, and the run sends nothing more", async () => {
  const recorder = createRecorder(temporaryFolder());
  const hang = vi.fn(() => new Promise<never>(() => undefined));
  recorder.replay = hang;
  await writeDeployment(recorder.dir, deployment);
  const provider = await openProvider(
    deployment,
    { dir: recorder.dir, recorder },
    { PHALA_CLOUD_API_KEY: "phak_1" },
  );
  const rpc = createObserver(recorder).wrapEndpoint({ name: "rpc", call: hang });
  const late = { unavailable: "no response in 1 ms" };
  expect(await collectState(recorder, 1)).toMatchObject({ cvms: late, roster: late });
  hang.mockClear();
  void provider.listMachines();
  void rpc.call("eth_sendRawTransaction", []);
  expect(JSON.parse(await write(recorder)).requests).toMatchObject([{ reply: "no response yet" }]);
  expect(hang).not.toHaveBeenCalled();
});

test("a run that fails without an exception reports its output and its RPC errors", async () => {
  const dir = join(temporaryFolder(), "new");
  const result = await withFailureReport(parseOptions(dir), async () => {
    const rpc = observeEndpoint({ name: "rpc", call: () => Promise.reject(new Error("down")) });
    await Promise.allSettled([rpc.call("eth_call", []), rpc.call("eth_call", [])]);
    printError("a line");
    return { exitCode: 1, document: { refusals: ["refused"] } };
  });
  const report = join(dir, "report.json");
  expect(result).toEqual({
    exitCode: 1,
    note: expect.stringContaining(report),
    document: { refusals: ["refused"], report },
  });
  expect(JSON.parse(readFileSync(report, "utf8"))).toMatchObject({
    format: 1,
    errors: [{ message: "refused" }],
    output: ["a line"],
    rpcErrors: [{ method: "eth_call", message: "down", count: 2 }],
  });
  expect(readFileSync(join(dir, ".gitignore"), "utf8")).toContain("report.json\n");
});

test("a report that cannot be written does not hide the error", async () => {
  const options = { ...parseOptions(temporaryFolder()), dir: join(import.meta.filename, "below") };
  const result = await withFailureReport(options, () => Promise.reject(new UsageError("original")));
  expect(result).toEqual({
    exitCode: 2,
    note: expect.stringContaining("no report"),
    document: { error: "original" },
  });
});
