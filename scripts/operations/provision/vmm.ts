/**
 * Runs the CVMs on your own hosts, with dstack's `vmm-cli.py` and the deployment's `vmm.sh`.
 *
 * @see https://github.com/Dstack-TEE/dstack, vmm/src/vmm-cli.py and vmm/rpc/proto/vmm_rpc.proto
 */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { z } from "zod";
import { defaultTransport } from "../../clusterAccess/transport.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { readJson } from "../../lib/readJson.ts";
import { type Address, type Deployment, fileNames } from "../deploy/deployment.ts";
import { chooseMachineSize } from "../deploy/machineSize.ts";
import { computeComposeHash, parseAppCompose } from "../release/composeHash.ts";
import { type Cvm, type Machine, nameCvm, type Provider, toLowerHex } from "./provider.ts";
import { waitUntilSolved } from "./wait.ts";

export type VmmOptions = Pick<Deployment, "values"> & {
  readonly urls: readonly string[];
  /** The deployment's folder. */
  readonly dir: string;
  readonly environment: NodeJS.ProcessEnv;
};

const tool = "vmm-cli.py";
const requestTimeoutMs = 30_000;
const commandTimeoutMs = 300_000;
/** `lsvm` prints the file of each VM on the host. */
const outputBytesMax = 256 * 1_024 * 1_024;

const settingsSchema = z.object({
  kms: z.object({ url: z.string() }),
  gateway: z.object({ url: z.string(), base_domain: z.string(), port: z.number() }),
});
const imagesSchema = z.array(z.object({ name: z.string(), is_dev: z.boolean() }));
const vmsSchema = z.array(
  z.object({
    id: z.string().regex(/^\w[\w-]*$/),
    status: z.string(),
    app_id: z.string(),
    instance_id: z.string().nullish(),
    boot_error: z.string().default(""),
    configuration: z.object({ compose_file: z.string() }),
  }),
);

export function openVmm(options: VmmOptions): Provider {
  const { urls, dir, values } = options;
  const hashFile = ({ appCompose }: { readonly appCompose: string }) =>
    toLowerHex(computeComposeHash(Buffer.from(appCompose)));
  return {
    name: "your hosts",
    listMachines: () => Promise.all(urls.map((url) => readMachine(options, url))),
    listCvms: async (contract) =>
      (await Promise.all(urls.map((url) => listCvms(options, url, contract)))).flat(),
    async describeCvm() {
      const { memory, disk } = chooseMachineSize(values);
      return `2 processors, ${memory} GB of memory and ${disk} GB of disk`;
    },
    offerCvm: async (app) => ({ composeHash: hashFile(app), osImageHash: null, device: null }),
    offerUpdate: async (app) => hashFile(app),
    async create({ contract }, { member, machine: { name: url }, image }, beforeRequest) {
      const { kms, gateway } = await fetchSettings(options, url);
      const variables = { OS_IMAGE: image.name, KMS_URL: kms.url, GATEWAY_URL: gateway.url };
      const keyOption = ["--kms-encrypt-url", await findKeyUrl(options, url)];
      const args = [join(dir, "vmm.sh"), member, "--name", nameCvm(contract, member), ...keyOption];
      await beforeRequest();
      await run(
        { ...options, environment: { ...options.environment, ...variables } },
        url,
        "sh",
        args,
      );
    },
    async update({ contract }, member, { id, machine: url, state }, beforeRestart) {
      const keyOption = ["--kms-url", await findKeyUrl(options, url)];
      // In this order `update-env` finds its variables in the file already, and leaves the file's bytes alone.
      await run(options, url, tool, ["update-app-compose", id, join(dir, fileNames.appCompose)]);
      await run(options, url, tool, [
        "update-env",
        id,
        "--env-file",
        join(dir, `${member}.env`),
        ...keyOption,
      ]);
      await beforeRestart();
      // A graceful shutdown goes through the guest agent, which a CVM that failed to boot does not run.
      if (state !== "stopped")
        await run(options, url, tool, ["stop", id]).catch(() =>
          run(options, url, tool, ["stop", "--force", id]),
        );
      await waitUntilSolved(member, async () => {
        const cvm = (await listCvms(options, url, contract)).find((one) => one.id === id);
        return cvm?.state === "stopped" ? null : "its CVM shuts down";
      });
      await run(options, url, tool, ["start", id]);
    },
    findLimitProblems: async () => [],
    fetchBootLog: async () => null,
    async changeImage(_app, member) {
      throw new UsageError(`change the image of ${member} with ${tool}`);
    },
    async start({ id, machine: url }) {
      await run(options, url, tool, ["start", id]);
    },
    async fetchFile({ id, machine: url }) {
      const vm = (await runForJson(options, url, "lsvm", vmsSchema)).find((one) => one.id === id);
      return parseAppCompose(Buffer.from(vm?.configuration.compose_file ?? "{}"));
    },
  };
}

async function readMachine(options: VmmOptions, url: string): Promise<Machine> {
  const { gateway } = await fetchSettings(options, url);
  const images = await runForJson(options, url, "lsimage", imagesSchema);
  const domain = gateway.base_domain.replace(/^\./, "");
  return {
    name: url,
    region: null,
    device: null,
    gateway: gateway.port === 443 ? domain : `${domain}:${gateway.port}`,
    hasRoom: true,
    images: images
      .filter(({ is_dev }) => !is_dev)
      .map(({ name }) => ({ name, hash: null, version: null })),
  };
}

async function listCvms(
  options: VmmOptions,
  url: string,
  contract: Address,
): Promise<readonly Cvm[]> {
  const vms = await runForJson(options, url, "lsvm", vmsSchema);
  return vms
    .filter(({ app_id, status }) => toLowerHex(app_id) === contract && status !== "removing")
    .map(({ id, status, instance_id, boot_error, configuration }) => ({
      id,
      machine: url,
      state: status === "running" ? "running" : status === "stopping" ? "changing" : "stopped",
      composeHash: toLowerHex(computeComposeHash(Buffer.from(configuration.compose_file))),
      osImageHash: null,
      instanceId: instance_id || null,
      gateway: null,
      bootError: boot_error || null,
    }));
}

/** The host's KMS and gateway. `vmm-cli.py` has no command for them. */
async function fetchSettings({ environment }: VmmOptions, url: string) {
  const authorization = buildAuthorization(environment);
  const response = await defaultTransport
    .fetch(`${url}/prpc/GetMeta?json`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        ...(authorization === null ? {} : { authorization }),
      },
      body: "{}",
      signal: AbortSignal.timeout(requestTimeoutMs),
    })
    .catch((cause: unknown) => {
      throw new Error(`the VMM at ${url} does not respond: ${describeError(cause)}`, { cause });
    });
  if (!response.ok) {
    const remedy =
      response.status === 401 ? "set DSTACK_VMM_TOKEN" : "expected the URL of dstack's VMM";
    throw new Error(`${url} responds with status ${response.status}: ${remedy}`);
  }
  const settings = readJson(await response.text(), settingsSchema);
  if (!settings.ok) throw new Error(`${url} is not dstack's VMM: ${settings.problem}`);
  const { kms, gateway } = settings.value;
  if (kms.url !== "" && gateway.url !== "" && gateway.base_domain !== "") return settings.value;
  throw new UsageError(
    `the VMM at ${url} names no KMS or no gateway: set both in its vmm.toml, or follow docs/deploy-by-hand.md`,
  );
}

function buildAuthorization(environment: NodeJS.ProcessEnv): string | null {
  const {
    DSTACK_VMM_TOKEN: token,
    DSTACK_VMM_AUTH_USER: user,
    DSTACK_VMM_AUTH_PASSWORD: password,
  } = environment;
  if (token) return `Bearer ${token}`;
  return user && password ? `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}` : null;
}

/**
 * Where `vmm-cli.py` fetches the key for the environment. The KMS's URL may work only inside a CVM, so the VMM relays
 * the request. But `vmm-cli.py` sends it without credentials.
 */
async function findKeyUrl(options: VmmOptions, url: string): Promise<string> {
  return buildAuthorization(options.environment) === null
    ? url
    : (await fetchSettings(options, url)).kms.url;
}

async function runForJson<Value>(
  options: VmmOptions,
  url: string,
  command: string,
  schema: z.ZodType<Value>,
): Promise<Value> {
  const parsed = readJson(await run(options, url, tool, [command, "--json"]), schema);
  if (parsed.ok) return parsed.value;
  throw new Error(
    `\`${tool} ${command}\` printed something unexpected for ${url}: ${parsed.problem}`,
  );
}

function run(
  { environment }: VmmOptions,
  url: string,
  program: string,
  args: readonly string[],
): Promise<string> {
  const settings = {
    env: { ...environment, DSTACK_VMM_URL: url },
    timeout: commandTimeoutMs,
    maxBuffer: outputBytesMax,
  };
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, settings, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      if (error.code === "ENOENT" || error.code === "EACCES") {
        return reject(
          new UsageError(`--vmm needs dstack's ${tool} as an executable file in your PATH`),
        );
      }
      // The last line of Python's traceback has the cause.
      const cause = stderr.trim().split("\n").at(-1) || describeError(error);
      const reason = cause.startsWith("EOFError")
        ? "it does not trust the signer of the KMS's key for the environment"
        : cause;
      return reject(new Error(`${tool} failed at ${url}: ${reason}`, { cause: error }));
    });
    // Otherwise it would wait for an answer to its question about an untrusted signer.
    child.stdin?.end();
  });
}
