/**
 * The API of dstack's VMM, as far as `deploy --vmm` needs it. Unlike the real one, it refuses unknown fields of a request,
 * so that a misspelt one shows.
 *
 * It follows https://github.com/Dstack-TEE/dstack as of November 2026: dstack/vmm/src/vmm-cli.py at 05cd1196,
 * dstack/vmm/rpc/proto/vmm_rpc.proto at 030fbb21, and dstack/vmm/src/main_service.rs at baeee560.
 */
import { hash } from "node:crypto";
import { Hono } from "hono";
import { z } from "zod";
import { nodeCountMax } from "../../clusterAccess/ports.ts";
import { readJson } from "../../lib/readJson.ts";
import type { Cvms, SimulatedCvm } from "./cvms.ts";
import { signEnvironmentKey } from "./environmentKey.ts";
import { signSealingKey } from "./sealedEnvironment.ts";
import { newerImage, simulatedImages } from "./simulatedImages.ts";

/** How a host differs from an up-to-date one with its own gateway. Each request reads it again. */
export type VmmConditions = {
  /** The VMM of dstack 0.6.0 has no sealed environment, and refuses the fields of HEALTH_FILE. */
  isOld?: boolean;
  /** These keep dstack's defaults in vmm.toml. Its deployment guide sets neither `kms_url` nor `[gateway]`. */
  unset?: readonly ("kms_url" | "kms_urls" | "gateway_urls" | "[gateway]")[];
  /** The domain of a gateway that several hosts use. */
  sharedDomain?: string;
};

const defaults = { kms: "http://127.0.0.1:8081", gateway: "http://127.0.0.1:8082" };
const oldRequirements = [
  "os_version",
  "platforms",
  "tdx_measure_acpi_tables",
  "launch_token_hash",
  "gpu_policy",
];
const fileSchema = z.object({
  manifest_version: z.union([z.number(), z.string()]),
  name: z.string(),
  runner: z.string(),
  requirements: z.record(z.string(), z.unknown()).nullish(),
});

const byApp = z.strictObject({ app_id: z.string().regex(/^[0-9a-f]{40}$/) });
const byId = z.strictObject({ id: z.string() });
const environmentFields = { encrypted_env: z.hex().default(""), sealed_env: z.hex().default("") };
const createSchema = byApp.extend({
  name: z.string().regex(/^[\w-]{1,64}$/),
  image: z.string(),
  compose_file: z.string(),
  vcpu: z.int().positive(),
  memory: z.int().positive(),
  disk_size: z.int().positive(),
  ...environmentFields,
});
const updateSchema = byId.extend({
  compose_file: z.string().optional(),
  image: z.string().optional(),
  ...environmentFields,
});
const hashSchema = createSchema.pick({ compose_file: true });
const statusSchema = z.strictObject({ ids: z.array(z.string()).optional() });

type Size = Pick<z.infer<typeof createSchema>, "vcpu" | "memory" | "disk_size">;

type Host = {
  readonly cvms: Pick<Cvms, "all" | "create" | "readRootEpoch">;
  readonly machine: string;
  readonly gatewayPort: number;
  readonly conditions: VmmConditions;
};
type Methods = Readonly<Record<string, (body: unknown) => unknown>>;

/** @param machine the name of the host's device */
export function createSimulatedVmm(
  cvms: Host["cvms"],
  machine: string,
  gatewayPort: number,
  conditions: VmmConditions = {},
): Hono {
  const host = { cvms, machine, gatewayPort, conditions };
  const vmMethods = createVmMethods(host);
  return new Hono()
    .post("/prpc/:method", async (context) => {
      const name = context.req.param("method");
      const methods = { ...createHostMethods(host), ...vmMethods };
      const method = Object.hasOwn(methods, name) ? methods[name] : undefined;
      if (method === undefined) throw new Error(`Service not found: ${name}`);
      return context.json((await method(await context.req.json())) ?? null);
    })
    .get("/logs", (context) => {
      const cvm = listOwn(host).find(({ id }) => id === context.req.query("id"));
      return cvm === undefined ? context.text("VM not found", 404) : context.text(cvm.bootError);
    })
    .onError((error, context) => context.json({ error: error.message }, 400));
}

function createHostMethods(host: Host): Methods {
  const { cvms, conditions } = host;
  const relayKey =
    (sign: (appId: string, rootEpoch: number) => object) => async (body: unknown) => {
      if (conditions.unset?.includes("kms_url"))
        throw new Error(`Failed to send request: nothing listens at ${defaults.kms}`);
      return sign(byApp.parse(body).app_id, await cvms.readRootEpoch());
    };
  return {
    GetMeta: () => describeSettings(host),
    ListImages: () => ({ images: listImages(conditions).map(({ hash: _, ...image }) => image) }),
    GetComposeHash(body) {
      const { compose_file } = hashSchema.parse(body);
      checkFile(conditions, compose_file);
      return { hash: hash("sha256", compose_file) };
    },
    GetAppEnvEncryptPubKey: relayKey(signEnvironmentKey),
    ...(conditions.isOld ? {} : { GetSealedEnvPubKey: relayKey(signSealingKey) }),
  };
}

function createVmMethods(host: Host): Methods {
  const { cvms, machine, conditions } = host;
  const sizes = new Map<string, Size>();
  /** The ids of the VMs whose last request was to stop. Any other that does not run has exited by itself. */
  const stopped = new Set<string>();
  const find = (id: string) => {
    const cvm = listOwn(host).find((one) => one.id === id);
    if (cvm === undefined) throw new Error("VM not found");
    return cvm;
  };
  const stop = (cvm: SimulatedCvm) => {
    stopped.add(cvm.id);
    cvm.stop();
  };
  return {
    Status(body) {
      const { ids } = statusSchema.parse(body);
      const wanted = listOwn(host).filter(({ id }) => ids?.includes(id) ?? true);
      return { vms: wanted.map((cvm) => describeVm(cvm, sizes.get(cvm.id), stopped.has(cvm.id))) };
    },
    async CreateVm(body) {
      const { name, app_id, image, compose_file, encrypted_env, sealed_env, ...size } =
        createSchema.parse(body);
      checkFile(conditions, compose_file);
      const cvm = await cvms.create({
        name,
        appId: app_id,
        machine,
        domain: getDomain(host),
        appCompose: compose_file,
        ...checkBoot(conditions, image, encrypted_env, sealed_env),
      });
      sizes.set(cvm.id, size);
      cvm.start();
      return { id: cvm.id };
    },
    UpdateVm(body) {
      const { id, compose_file, image, encrypted_env, sealed_env } = updateSchema.parse(body);
      if (compose_file !== undefined) checkFile(conditions, compose_file);
      const cvm = find(id);
      if (image !== undefined && cvm.status !== "stopped") throw new Error("the VM is not stopped");
      const name = image ?? cvm.image.name;
      const boot =
        encrypted_env === "" && sealed_env === ""
          ? checkBoot(conditions, name, cvm.encryptedEnv, cvm.sealedEnv ?? "")
          : checkBoot(conditions, name, encrypted_env, sealed_env);
      Object.assign(cvm, boot, { appCompose: compose_file ?? cvm.appCompose });
      return { id };
    },
    StartVm(body) {
      const cvm = find(byId.parse(body).id);
      stopped.delete(cvm.id);
      if (cvm.status === "stopped") cvm.start();
    },
    ShutdownVm(body) {
      const cvm = find(byId.parse(body).id);
      if (cvm.status !== "running") throw new Error("the guest agent does not respond");
      stop(cvm);
    },
    StopVm: (body) => stop(find(byId.parse(body).id)),
  };
}

function listOwn({ cvms, machine }: Host): readonly SimulatedCvm[] {
  return cvms.all.filter((cvm) => cvm.machine === machine);
}

function getDomain({ machine, conditions }: Host): string {
  return conditions.sharedDomain ?? `${machine}.localhost`;
}

/** `kms.url` is the first of `kms_urls`, which are for the guests. No response shows `kms_url`, which the VMM itself uses. */
function describeSettings(host: Host) {
  const { unset = [] } = host.conditions;
  const domain = getDomain(host);
  return {
    kms: { url: unset.includes("kms_urls") ? defaults.kms : `https://kms.${domain}:9201` },
    gateway: {
      url: unset.includes("gateway_urls") ? defaults.gateway : `https://gateway.${domain}:9202`,
      ...(unset.includes("[gateway]")
        ? { base_domain: "localhost", port: 8_082 }
        : { base_domain: domain, port: host.gatewayPort }),
    },
    resources: { max_cvm_number: nodeCountMax },
  };
}

function listImages({ isOld }: VmmConditions) {
  return [...simulatedImages, newerImage].map((image) => {
    const version = image.name.replace(/^\D+/, "");
    return { ...image, version, ...(isOld ? {} : { sealed_env: !version.startsWith("0.5.") }) };
  });
}

/** @throws Error unless the VMM can read this app-compose.json */
function checkFile({ isOld }: VmmConditions, text: string): void {
  const file = readJson(text, fileSchema);
  if (!file.ok) throw new Error(`Invalid compose file: ${file.problem}`);
  const unknown = Object.keys(file.value.requirements ?? {}).find(
    (name) => isOld && !oldRequirements.includes(name),
  );
  if (unknown !== undefined) throw new Error(`Invalid compose file: unknown field \`${unknown}\``);
}

/** @throws Error unless the image is installed, and can read the environment */
function checkBoot(
  conditions: VmmConditions,
  name: string,
  encryptedEnv: string,
  sealedEnv: string,
) {
  const image = listImages(conditions).find((one) => one.name === name);
  if (image === undefined) throw new Error("Image not found");
  if (sealedEnv !== "" && encryptedEnv !== "") throw new Error("there are two environments");
  if (sealedEnv !== "" && !image.sealed_env) throw new Error("the image takes no sealed_env");
  return { image, encryptedEnv, sealedEnv };
}

/**
 * A VMM reports a VM as running from the moment at which its process starts. It keeps a boot error until the next start,
 * even if the guest has booted on.
 */
function describeVm(cvm: SimulatedCvm, size: Size | undefined, wasStopped: boolean) {
  const { id, name, status } = cvm;
  const ended = wasStopped ? "stopped" : "exited";
  return {
    id,
    name,
    status: { starting: "running", running: "running", stopping: "stopping", stopped: ended }[
      status
    ],
    app_id: cvm.appId,
    instance_id: cvm.instanceId,
    boot_error: cvm.bootError,
    configuration: { name, image: cvm.image.name, compose_file: cvm.appCompose, ...size },
  };
}
