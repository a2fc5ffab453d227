/**
 * Runs the CVMs on your own hosts, through the API of dstack's VMM.
 *
 * It follows https://github.com/Dstack-TEE/dstack as of November 2026: dstack/vmm/src/vmm-cli.py at 05cd1196, and
 * dstack/vmm/rpc/proto/vmm_rpc.proto at 030fbb21.
 */
import { z } from "zod";
import { isLoopback } from "../../../node/src/config/rpcUrls.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import { readEnvironment } from "../../deploymentState/files.ts";
import { chooseMachineSize } from "../../deploymentState/machineSize.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { computeComposeHash, parseAppCompose } from "../../release/composeHash.ts";
import { findProductionImageName } from "../../release/osImages.ts";
import {
  type App,
  type Boot,
  type Cvm,
  type Machine,
  nameCvm,
  type Provider,
  toLowerHex,
} from "./provider.ts";
import { openVmmApi, type VmmAccess, type VmmApi, VmmRefusalError } from "./vmmApi.ts";
import { encryptEnvironment, sealEnvironment } from "./vmmEnvironment.ts";
import { HopelessError, waitUntilSolved } from "./wait.ts";

export type VmmOptions = Pick<Deployment, "values" | "osImages"> &
  VmmAccess & {
    readonly urls: readonly string[];
    /** The deployment's folder. */
    readonly dir: string;
  };

const processorCount = 2;
const mebibytes: Readonly<Record<string, number>> = { M: 1, G: 1_024, T: 1_024 ** 2 };

const settingsSchema = z.object({
  kms: z.object({ url: z.string() }),
  gateway: z.object({ url: z.string(), base_domain: z.string(), port: z.number() }),
  resources: z.object({ max_cvm_number: z.number() }).nullish(),
});
const imagesSchema = z.object({
  images: z.array(
    z.object({
      name: z.string(),
      version: z.string().default(""),
      is_dev: z.boolean(),
      sealed_env: z.boolean().default(false),
    }),
  ),
});
const statusSchema = z.object({
  vms: z.array(
    z.object({
      id: z.string().regex(/^\w[\w-]*$/),
      name: z.string().default(""),
      status: z.string(),
      app_id: z.string(),
      instance_id: z.string().nullish(),
      boot_error: z.string().default(""),
      configuration: z.object({
        compose_file: z.string(),
        image: z.string(),
        memory: z.number(),
        disk_size: z.number(),
      }),
    }),
  ),
});

/** @throws UsageError for an invalid CVM_MEMORY or CVM_DISK */
export function openVmm(options: VmmOptions): Provider {
  const { urls, dir } = options;
  const size = chooseSize(options);
  const connect = (url: string) => openVmmApi(options, url);
  return {
    name: "your hosts",
    listMachines: () => Promise.all(urls.map((url) => readMachine(connect(url), url))),
    listCvms: async (contract) =>
      (await Promise.all(urls.map((url) => listCvms(options, url, contract)))).flat(),
    describeCvm: async () => ({
      text: `${processorCount} processors, ${size.memory / 1_024} GB of memory and ${size.disk_size} GB of disk`,
      monthlyDollars: null,
    }),
    async findLimitProblems(newCvmCount) {
      const counts = await Promise.all(urls.map((url) => countFreePlaces(connect(url))));
      const free = counts.reduce((sum, count) => sum + count, 0);
      if (newCvmCount <= free) return [];
      return [
        `your hosts have room for ${free} more CVMs: expected ${newCvmCount}; remove unused VMs, or raise cid_pool_size in vmm.toml`,
      ];
    },
    async offerCvm(app, { machine: { name: url } }) {
      await requireOwnSettings(connect(url), url);
      return { composeHash: await offerFile(connect(url), app), osImageHash: null, device: null };
    },
    offerUpdate: (app, { machine }) => offerFile(connect(machine), app),
    checkKeys: (app, boots) => boots.map((boot) => checkKey(connect(boot.machine), app, boot)),
    async create(app, { member, machine, image }, beforeRequest) {
      const api = connect(machine.name);
      const environment = await protectEnvironment(api, app, { dir, member, image: image.name });
      await beforeRequest();
      // Without URLs of its own, the VM uses every KMS and gateway in the host's vmm.toml.
      await api.send("CreateVm", {
        name: nameCvm(app.contract, member),
        image: image.name,
        compose_file: app.appCompose,
        app_id: app.contract.slice(2),
        vcpu: processorCount,
        ...size,
        ...environment,
      });
    },
    async update(app, member, { id, machine }, beforeRestart) {
      const api = connect(machine);
      const { image } = (await findVm(api, id)).configuration;
      const environment = await protectEnvironment(api, app, { dir, member, image });
      await api.send("UpdateVm", { id, compose_file: app.appCompose, ...environment });
      await beforeRestart();
      await stopVm(api, member, id);
      await api.send("StartVm", { id });
    },
    async changeImage(app, member, { id, machine }, { name: image }, beforeRestart) {
      const api = connect(machine);
      // The new image may need the other kind of encryption.
      const environment = await protectEnvironment(api, app, { dir, member, image });
      await beforeRestart();
      // A VMM changes only the image of a stopped VM. If it refuses, the member starts again on its old image.
      await stopVm(api, member, id);
      await api
        .send("UpdateVm", { id, image, ...environment })
        .finally(() => api.send("StartVm", { id }));
    },
    async start({ id, machine }) {
      await connect(machine).send("StartVm", { id });
    },
    fetchBootLog: async ({ id, machine }) => (await connect(machine).fetchConsole(id)) || null,
    async fetchFile({ id, machine }) {
      const { configuration } = await findVm(connect(machine), id);
      return parseAppCompose(Buffer.from(configuration.compose_file));
    },
  };
}

/** In the VMM's units, MiB of memory and GiB of disk. The variables are the same as for vmm.sh. */
function chooseSize({ values, environment }: VmmOptions) {
  const { memory, disk } = chooseMachineSize(values);
  const read = (name: string, defaultGibibytes: number, unit: "M" | "G") => {
    const text = environment[name]?.trim() || `${defaultGibibytes}G`;
    const [, number, given = unit] = /^([\d.]+)(?:([MGT])B?)?$/.exec(text.toUpperCase()) ?? [];
    const count = (Number(number) * Number(mebibytes[given])) / Number(mebibytes[unit]);
    if (Number.isSafeInteger(count) && count > 0) return count;
    throw new UsageError(`${name} is ${text}: expected a size such as ${defaultGibibytes}G`);
  };
  return { memory: read("CVM_MEMORY", memory, "M"), disk_size: read("CVM_DISK", disk, "G") };
}

async function readMachine(api: VmmApi, url: string): Promise<Machine> {
  const { kms, gateway } = await api.query("GetMeta", settingsSchema);
  if (kms.url === "" || gateway.url === "" || gateway.base_domain === "") {
    throw new UsageError(
      `the VMM at ${url} names no KMS or no gateway: set both in its vmm.toml, or follow docs/deploy/by-hand.md`,
    );
  }
  const { images } = await api.query("ListImages", imagesSchema);
  const freePlaces = await countFreePlaces(api);
  const domain = gateway.base_domain.replace(/^\./, "");
  return {
    name: url,
    region: null,
    device: null,
    gateway: gateway.port === 443 ? domain : `${domain}:${gateway.port}`,
    hasRoom: freePlaces > 0,
    freePlaces,
    images: images
      .filter(({ is_dev }) => !is_dev)
      .map(({ name, version }) => ({ name, hash: null, version: version || null })),
  };
}

/** A setting that vmm.toml lacks has a default, which leads a CVM to itself. */
async function requireOwnSettings(api: VmmApi, url: string): Promise<void> {
  const { kms, gateway } = await api.query("GetMeta", settingsSchema);
  const unset = [
    ...(isLoopback(kms.url) ? ["kms_urls under [cvm]"] : []),
    ...(isLoopback(gateway.url) ? ["gateway_urls under [cvm]"] : []),
    ...(gateway.base_domain === "localhost" ? ["base_domain and port under [gateway]"] : []),
  ];
  if (unset.length === 0) return;
  throw new UsageError(
    `the VMM at ${url} names a local address, which no CVM can reach: set ${unset.join(", and ")} in its vmm.toml`,
  );
}

/** The VMM reads the file as it does for a VM, and stores nothing. */
async function offerFile(api: VmmApi, { appCompose }: Pick<App, "appCompose">) {
  const schema = z.object({ hash: z.string().regex(/^[0-9a-f]{64}$/) });
  const { hash } = await api
    .query("GetComposeHash", schema, { compose_file: appCompose })
    .catch((cause: unknown) => {
      const hasHealthChecks = "requirements" in parseAppCompose(Buffer.from(appCompose));
      if (!hasHealthChecks || !(cause instanceof VmmRefusalError)) throw cause;
      throw new Error(`${describeError(cause)}; HEALTH_FILE needs a VMM that is newer than 0.6.0`, {
        cause,
      });
    });
  return toLowerHex(hash);
}

async function checkKey(api: VmmApi, app: App, { machine, image }: Boot): Promise<void> {
  const name =
    typeof image === "string" ? image : (await findVm(api, image.id)).configuration.image;
  const protect = await chooseEncryption(api, `the host ${machine}`, name);
  await protect(api, app, []).catch((cause: unknown) => {
    // All failures have status 400, so only these words tell this one from a KMS that does not know the app yet.
    if (!describeError(cause).includes("Failed to send request")) throw cause;
    throw new HopelessError(
      `the VMM does not reach its KMS: check kms_url at the top of its vmm.toml (${describeError(cause)})`,
      { cause },
    );
  });
}

/** A VMM also reports limits for processors and memory, but does not enforce them. */
async function countFreePlaces(api: VmmApi): Promise<number> {
  const { resources } = await api.query("GetMeta", settingsSchema);
  const { vms } = await api.query("Status", statusSchema);
  return Math.max(0, (resources?.max_cvm_number ?? Number.POSITIVE_INFINITY) - vms.length);
}

async function listCvms(
  options: VmmOptions,
  url: string,
  contract: Address,
): Promise<readonly Cvm[]> {
  const { vms } = await openVmmApi(options, url).query("Status", statusSchema);
  return vms
    .filter(({ app_id, status }) => toLowerHex(app_id) === contract && status !== "removing")
    .map(({ id, name, status, instance_id, boot_error, configuration }) => ({
      id,
      name,
      machine: url,
      state: toState(status),
      status,
      composeHash: hashFile(configuration.compose_file),
      // A VMM reports only an image's name.
      osImageHash:
        options.osImages.find((hash) => findProductionImageName(hash) === configuration.image) ??
        null,
      size: { memory: configuration.memory / 1_024, disk: configuration.disk_size },
      instanceId: instance_id || null,
      gateway: null,
      bootError: boot_error || null,
    }));
}

async function findVm(api: VmmApi, id: string) {
  const { vms } = await api.query("Status", statusSchema, { ids: [id] });
  const vm = vms.find((one) => one.id === id);
  if (vm === undefined) throw new Error(`the VMM no longer has the VM ${id}`);
  return vm;
}

async function stopVm(api: VmmApi, member: string, id: string): Promise<void> {
  // A graceful shutdown goes through the guest agent, which a CVM that failed to boot does not run.
  await api.send("ShutdownVm", { id }).catch(() => api.send("StopVm", { id }));
  await waitUntilSolved(member, async () =>
    toState((await findVm(api, id)).status) === "stopped" ? null : "its CVM shuts down",
  );
}

/** The KMS reads the app's epoch from the chain, so it has no key until it has seen the contract. */
async function protectEnvironment(
  api: VmmApi,
  app: App,
  { dir, member, image }: Readonly<Record<"dir" | "member" | "image", string>>,
): Promise<object> {
  const variables = Object.entries(await readEnvironment(dir, member));
  const entries = variables.map(([key, value]) => ({ key, value }));
  const protect = await chooseEncryption(api, `the host of ${member}`, image);
  let field = {};
  await waitUntilSolved(`the KMS's key for ${member}`, async () => {
    field = await protect(api, app, entries);
    return null;
  });
  return field;
}

async function chooseEncryption(api: VmmApi, host: string, image: string) {
  const { images } = await api.query("ListImages", imagesSchema);
  const installed = images.find(({ name }) => name === image);
  if (installed === undefined) {
    throw new HopelessError(
      `${host} lacks the image ${image}, so its CVM would not start: install it, or choose another with --move-to-os-image`,
    );
  }
  return installed.sealed_env ? sealEnvironment : encryptEnvironment;
}

/** A VM has "exited" if its guest has ended by itself. The VMM may start it again a few times. */
function toState(status: string): Cvm["state"] {
  if (status === "running") return "running";
  return status === "stopped" || status === "exited" ? "stopped" : "changing";
}

function hashFile(appCompose: string) {
  return toLowerHex(computeComposeHash(Buffer.from(appCompose)));
}
