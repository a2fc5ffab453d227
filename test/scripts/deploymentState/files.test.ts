/** The files that start members, as read by the tools of CVM operators. */
import { execFile, spawnSync } from "node:child_process";
import { chmod, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import type { Deployment } from "../../../scripts/deploymentState/deployment.ts";
import { writeFiles } from "../../../scripts/deploymentState/files.ts";
import { productionImages } from "../../../scripts/release/osImages.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { blankDeployment } from "../deploy/samples.ts";

const contract = `0x${"c0".repeat(20)}` as const;
const kms = `0x${"5f".repeat(20)}` as const;
const allowed_envs = ["ENDPOINT", "PEER_ENDPOINT", "RPC_KEYS", "GATEWAY_DOMAIN"];
const text = JSON.stringify({ allowed_envs, docker_compose_file: "services: {}\n" });

const hasShellcheck = spawnSync("shellcheck", ["--version"]).status === 0;

type Change = Partial<Pick<Deployment, "gateway" | "values">> & {
  /** Fields of app-compose.json. */
  readonly settings?: object;
};

async function writeDeploymentFiles(
  chainId: number,
  { settings, ...change }: Change = {},
  existingFolder?: string,
): Promise<string> {
  const folder = existingFolder ?? temporaryFolder();
  const deployment = {
    ...blankDeployment,
    chainId,
    kms,
    contract,
    gateway: "gateway.example",
    members: { node1: null },
    ...change,
  };
  const before = existingFolder === undefined ? null : { gateway: "gateway.example" };
  const appCompose = JSON.stringify({ ...JSON.parse(text), ...settings });
  await writeFiles(folder, deployment, { text: appCompose, hash: `0x${"11".repeat(32)}` }, before);
  return folder;
}

/** The arguments of each call that the script makes. All hosting tools are replaced by one that prints them. */
async function captureToolCalls(
  folder: string,
  script: string,
  { phala = "v1.2.0+d27a321", ...env }: Readonly<Record<string, string>> = {},
  args: readonly string[] = [],
): Promise<readonly string[]> {
  for (const tool of ["vmm-cli.py", "phala"]) {
    const path = join(folder, tool);
    const version = `[ "$1" != --version ] || { echo ${phala}; exit; }`;
    const help = `[ "$1" != --help ] || { echo "$HELP"; exit; }`;
    await writeFile(
      path,
      `#!/bin/sh\n${version}\n${help}\necho "$(basename "$0")" "$@"\n[ -z "$STATUS" ] || echo "$MESSAGE" >&2\nexit $STATUS\n`,
    );
    await chmod(path, 0o700);
  }
  const { PATH } = process.env;
  const { stdout } = await promisify(execFile)("sh", [join(folder, script), "node1", ...args], {
    env: { PATH: `${folder}:${PATH}`, ...env },
  });
  return stdout.trimEnd().split("\n");
}

test("a member's environment file lists all allowed variables in order, and is ignored by git", async () => {
  const folder = await writeDeploymentFiles(31_337);
  expect(await readFile(join(folder, "node1.env"), "utf8")).toBe(
    "ENDPOINT=https://{instanceId}-8080s.{gatewayDomain}\n" +
      "PEER_ENDPOINT={instanceId}-8181s.{gatewayDomain}:443\n" +
      "RPC_KEYS=\nGATEWAY_DOMAIN=gateway.example\n",
  );
  expect(await readFile(join(folder, "app-compose.json"), "utf8")).toBe(text);
  expect(await readFile(join(folder, ".gitignore"), "utf8")).toBe("*.env\nreport.json\n");
});

test("a new gateway domain replaces the previous one and fills empty values, but keeps values that the user set", async () => {
  const folder = await writeDeploymentFiles(31_337);
  const file = join(folder, "node1.env");
  const next = async (before: string) => {
    await writeFile(file, before);
    await writeDeploymentFiles(31_337, { gateway: "next.example" }, folder);
    return await readFile(file, "utf8");
  };
  expect(await next("RPC_KEYS=secret\nGATEWAY_DOMAIN=gateway.example\n")).toBe(
    "RPC_KEYS=secret\nGATEWAY_DOMAIN=next.example\n",
  );
  expect(await next("GATEWAY_DOMAIN=\n")).toBe("GATEWAY_DOMAIN=next.example\n");
  expect(await next("GATEWAY_DOMAIN=my.example\n")).toBe("GATEWAY_DOMAIN=my.example\n");
});

test("a member's environment file follows the variables that each release allows", async () => {
  const folder = await writeDeploymentFiles(31_337);
  const file = join(folder, "node1.env");
  const before = (await readFile(file, "utf8")).replace("RPC_KEYS=", "RPC_KEYS=secret");
  await writeFile(file, before.trimEnd());
  const settings = { allowed_envs: [...allowed_envs, "BACKUP_S3_CREDENTIALS"] };
  await writeDeploymentFiles(31_337, { settings }, folder);
  expect(await readFile(file, "utf8")).toBe(`${before}BACKUP_S3_CREDENTIALS=\n`);
  await writeDeploymentFiles(31_337, {}, folder);
  expect(await readFile(file, "utf8")).toBe(before);
});

test("the generated addresses match the defaults of the compose file", async () => {
  const environment = await readFile(join(await writeDeploymentFiles(31_337), "node1.env"), "utf8");
  const composeFile = await readFile("compose/dstack.yaml", "utf8");
  const [, endpoint = ""] = /^ENDPOINT=(.*)$/m.exec(environment) ?? [];
  expect(composeFile).toContain(`\${ENDPOINT:-${endpoint}}`);
});

test("vmm.sh passes app-compose.json unchanged, and the contract as app id", async () => {
  const folder = await writeDeploymentFiles(31_337);
  const env = { OS_IMAGE: "dstack-0.5.8", KMS_URL: "https://kms", GATEWAY_URL: "https://gate" };
  expect(await captureToolCalls(folder, "vmm.sh", env)).toEqual([
    `vmm-cli.py deploy --name node1 --app-id ${"c0".repeat(20)} --compose app-compose.json ` +
      "--env-file node1.env --image dstack-0.5.8 --kms-url https://kms --gateway-url https://gate " +
      "--vcpu 2 --memory 4G --disk 20G",
  ]);
  await expect(captureToolCalls(folder, "vmm.sh")).rejects.toThrow(
    /OS_IMAGE: an image of the host/,
  );
});

test("the CVM is large enough for the limits, unless variables choose its size", async () => {
  const values = { NODE_MEMORY_LIMIT: "8GiB", STORE_DISK_QUOTA: "100GB" };
  const folder = await writeDeploymentFiles(31_337, { values });
  const env = { OS_IMAGE: "dstack-0.5.8", KMS_URL: "https://kms", GATEWAY_URL: "https://gate" };
  expect(await captureToolCalls(folder, "vmm.sh", env)).toEqual([
    expect.stringMatching(/ --memory 9G --disk 377G$/),
  ]);
  expect(
    await captureToolCalls(folder, "vmm.sh", { ...env, CVM_MEMORY: "2G", CVM_DISK: "45G" }),
  ).toEqual([expect.stringMatching(/ --memory 2G --disk 45G$/)]);
});

test.each(["vmm.sh", "phala.sh"])(
  "%s names the variable that is missing from a member's environment file",
  async (script) => {
    const none = await writeDeploymentFiles(8_453, { gateway: null });
    await expect(captureToolCalls(none, script)).rejects.toThrow(
      /error: node1.env: ENDPOINT is not set/,
    );
    const keyed = await writeDeploymentFiles(8_453, {
      values: { RPC_URLS: "https://a.example/{key}" },
    });
    await expect(captureToolCalls(keyed, script)).rejects.toThrow(
      /error: node1.env: RPC_KEYS is not set/,
    );
    const file = join(keyed, "node1.env");
    const full = (await readFile(file, "utf8")).replace("RPC_KEYS=", "RPC_KEYS=secret");
    await writeFile(file, full.replace(/^GATEWAY_DOMAIN=.*$/m, "GATEWAY_DOMAIN="));
    await expect(captureToolCalls(keyed, script)).rejects.toThrow(
      /node1.env: GATEWAY_DOMAIN is not set/,
    );
  },
);

test.each(["a#b", "a b", "a\\", "a'b", '#"', '"a#b"', "'a b'", '"ab"'])(
  "no CVM is started with the password %s, which would be altered on its way to the CVM",
  async (password) => {
    const folder = await writeDeploymentFiles(31_337);
    const file = join(folder, "node1.env");
    const environment = await readFile(file, "utf8");
    const env = { OS_IMAGE: "dstack-0.5.8", KMS_URL: "https://kms", GATEWAY_URL: "https://gate" };
    await writeFile(file, `${environment}DATABASE_PASSWORD=${password}\n`);
    await expect(captureToolCalls(folder, "vmm.sh", env)).rejects.toThrow(
      /DATABASE_PASSWORD has a blank, #/,
    );
    await writeFile(file, `${environment}DATABASE_PASSWORD=a-b_c.d!\n`);
    expect(await captureToolCalls(folder, "vmm.sh", env)).toHaveLength(1);
  },
);

test.each([
  ["export", (text: string) => `${text}export DATABASE_PASSWORD=a#b\n`, "without export"],
  ["quotes", (text: string) => `${text}OTHER="a"\n`, "OTHER is in quotes"],
  [
    "a comment after a value",
    (text: string) => `${text}LOG_LEVEL=debug # for now\n`,
    "LOG_LEVEL: expected a comment on a line",
  ],
  [
    "a comment in place of a value",
    (text: string) => `${text}LOG_LEVEL= # none\n`,
    "expected a comment on a line",
  ],
  ["a line without a name", (text: string) => `${text}debug\n`, "line 5: expected NAME=value"],
  ["a byte-order mark", (text: string) => `\ufeff${text}`, "without a byte-order mark"],
  ["UTF-16", (text: string) => Buffer.from(text, "utf16le").toString(), "in UTF-8"],
  [
    "an empty value before a Windows line end",
    (text: string) => text.replace(/^(GATEWAY_DOMAIN=).*/m, "$1").replaceAll("\n", "\r\n"),
    "GATEWAY_DOMAIN is not set",
  ],
])("no machine is started with %s in its environment file", async (_, change, message) => {
  const folder = await writeDeploymentFiles(31_337);
  const file = join(folder, "node1.env");
  await writeFile(file, change(await readFile(file, "utf8")));
  await expect(captureToolCalls(folder, "vmm.sh")).rejects.toThrow(message);
});

test.each(["v1.1.18+d27a321", "1.1.22", "0.9.0"])(
  "phala CLI version %s is refused as too old",
  async (phala) => {
    const result = captureToolCalls(await writeDeploymentFiles(8_453), "phala.sh", { phala });
    await expect(result).rejects.toThrow(/expected 1.2.0 or newer/);
  },
);

test("deploy refuses the same comments as the scripts", async () => {
  const folder = await writeDeploymentFiles(31_337);
  await writeFile(join(folder, "node1.env"), "LOG_LEVEL= # none\n");
  await expect(writeDeploymentFiles(31_337, {}, folder)).rejects.toThrow("expected a comment on");
});

test.each([
  ["App is not registered", /some 20 minutes after it was mined.*doctor --wait/s],
  ["ERR-01-004", /^The workspace has a CVM named node1: .* --name\.\n$/],
  ["Unknown option --node-id", /^$/],
])("phala.sh gives only the advice that fits the failure %s", async (MESSAGE, advice) => {
  const folder = await writeDeploymentFiles(8_453);
  await expect(
    captureToolCalls(folder, "phala.sh", { STATUS: "1", MESSAGE }),
  ).rejects.toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${MESSAGE}\nerror: phala deploy failed\n`),
    stderr: expect.stringMatching(advice),
  });
});

test("the scripts use a given name and image throughout, and phala.sh defaults to a production image", async () => {
  const folder = await writeDeploymentFiles(8_453);
  expect((await captureToolCalls(folder, "phala.sh"))[0]).toContain(
    ` --image ${productionImages.at(-1)?.name} `,
  );
  const args = ["--region", "a", "--name", "other", "--image=own", "--wait"];
  expect(await captureToolCalls(folder, "phala.sh", {}, args)).toEqual([
    expect.stringMatching(/^phala deploy --name other .* --image own .*-time --region a --wait$/),
    "phala api /cvms/other/is-allowed -X POST -d {}",
  ]);
  const env = { KMS_URL: "https://kms", GATEWAY_URL: "https://gate" };
  expect(await captureToolCalls(folder, "vmm.sh", env, args)).toEqual([
    expect.stringMatching(/^vmm-cli.py deploy --name other .* --image own .*G --region a --wait$/),
  ]);
});

test("phala.sh deploys the compose file on chains with Phala's KMS, and prints the resulting hash", async () => {
  const folder = await writeDeploymentFiles(8_453);
  const [deployed, result] = await captureToolCalls(folder, "phala.sh");
  expect(deployed).toContain(`--custom-app-id ${contract} --kms base`);
  expect(result).toBe("phala api /cvms/node1/is-allowed -X POST -d {}");
  expect(await readFile(join(folder, "docker-compose.yaml"), "utf8")).toBe("services: {}\n");
  await expect(readFile(join(await writeDeploymentFiles(31_337), "phala.sh"))).rejects.toThrow(
    /ENOENT/,
  );
});

test("phala.sh asks for a CVM that holds the limits, keeps logs private, and passes arguments on", async () => {
  const deploy = async (change: Change, ...args: readonly string[]) =>
    (await captureToolCalls(await writeDeploymentFiles(8_453, change), "phala.sh", {}, args))[0];
  expect(await deploy({}, "--node", "prod7")).toMatch(
    / --instance-type tdx.medium --disk-size 20G .* --no-public-logs --secure-time --node prod7$/,
  );
  expect(
    await deploy({ values: { NODE_MEMORY_LIMIT: "8GiB" }, settings: { public_logs: true } }),
  ).toMatch(/ --instance-type tdx.xlarge .* --public-logs --secure-time$/);
});

const withPortPolicy = {
  settings: {
    port_policy: { restrict_mode: false, ports: [8080, 8181].map((port) => ({ port, pp: true })) },
  },
};

test("phala.sh starts a CVM only if its port policy will match PROXY_PROTOCOL_FROM", async () => {
  const folder = await writeDeploymentFiles(8_453, withPortPolicy);
  expect(await readFile(join(folder, "phala.toml"), "utf8")).toBe(
    "[port_policy]\nrestrict_mode = false\nports = [{ port = 8080, pp = true }, { port = 8181, pp = true }]\n",
  );
  await expect(captureToolCalls(folder, "phala.sh")).rejects.toThrow("ignores port policies");
  expect(await captureToolCalls(folder, "phala.sh", { HELP: "port-policy" })).toHaveLength(2);
  await writeDeploymentFiles(8_453, {}, folder);
  await expect(captureToolCalls(folder, "phala.sh")).rejects.toThrow("delete its port policy");
});

const withoutGateway = { gateway: null, settings: { gateway_enabled: false } };

test("vmm.sh maps both ports if there is no gateway, and refuses addresses that name one", async () => {
  const folder = await writeDeploymentFiles(31_337);
  await writeDeploymentFiles(31_337, withoutGateway, folder);
  const env = { OS_IMAGE: "dstack-0.5.8", KMS_URL: "https://kms", PEER_PORT: "9181" };
  await expect(captureToolCalls(folder, "vmm.sh", env)).rejects.toThrow("ENDPOINT names a gateway");
  await writeFile(join(folder, "node1.env"), "ENDPOINT=https://a:8080\nPEER_ENDPOINT=a:9181\n");
  const [call] = await captureToolCalls(folder, "vmm.sh", env, ["--port", "tcp:1:2"]);
  expect(call).toContain(
    "https://kms --port tcp:0.0.0.0:8080:8080 --port tcp:0.0.0.0:9181:8181 --vcpu 2",
  );
  expect(call).toMatch(/ --port tcp:1:2$/);
});

async function checkScripts(program: string, ...args: readonly string[]): Promise<void> {
  for (const change of [{}, withoutGateway, withPortPolicy]) {
    const folder = await writeDeploymentFiles(8_453, change);
    for (const script of ["vmm.sh", "phala.sh"]) {
      const result = spawnSync(program, [...args, join(folder, script)], { encoding: "utf8" });
      expect(result).toMatchObject({ stdout: "", stderr: "", status: 0 });
    }
  }
}

test("the scripts are valid for bash", () => checkScripts("bash", "-n"));

test.skipIf(!hasShellcheck)("the scripts pass shellcheck", () => checkScripts("shellcheck"));
