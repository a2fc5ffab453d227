/**
 * The API of dstack's VMM, as far as `deploy --vmm` needs it. It refuses unknown fields.
 *
 * It follows https://github.com/Dstack-TEE/dstack as of November 2026: dstack/vmm/src/vmm-cli.py at 05cd1196,
 * dstack/vmm/rpc/proto/vmm_rpc.proto at 030fbb21, and dstack/vmm/src/main_service.rs at baeee560.
 */
import { Hono } from "hono";
import { z } from "zod";
import { nodeCountMax } from "../../clusterAccess/ports.ts";
import type { Cvms, SimulatedCvm } from "./cvms.ts";
import { signEnvironmentKey } from "./environmentKey.ts";
import { signSealingKey } from "./sealedEnvironment.ts";
import { newerImage, simulatedImages } from "./simulatedImages.ts";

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
const statusSchema = z.strictObject({ ids: z.array(z.string()).optional() });

type Size = Pick<z.infer<typeof createSchema>, "vcpu" | "memory" | "disk_size">;

const images = [...simulatedImages, newerImage].map((image) => {
  const version = image.name.replace(/^\D+/, "");
  return { ...image, version, sealed_env: !version.startsWith("0.5.") };
});

/** @param machine the name of the host's device */
export function createSimulatedVmm(
  cvms: Pick<Cvms, "all" | "create" | "readRootEpoch">,
  machine: string,
  gatewayPort: number,
): Hono {
  const domain = `${machine}.localhost`;
  const sizes = new Map<string, Size>();
  const listOwn = () => cvms.all.filter((cvm) => cvm.machine === machine);
  const find = (id: string | undefined) => {
    const cvm = listOwn().find((one) => one.id === id);
    if (cvm === undefined) throw new Error("VM not found");
    return cvm;
  };
  const methods: Readonly<Record<string, (body: unknown) => unknown>> = {
    GetMeta: () => ({
      kms: { url: `https://kms.${domain}:9201` },
      gateway: { url: `https://gateway.${domain}:9202`, base_domain: domain, port: gatewayPort },
      resources: { max_cvm_number: nodeCountMax },
    }),
    ListImages: () => ({ images: images.map(({ hash: _, ...image }) => image) }),
    Status(body) {
      const { ids } = statusSchema.parse(body);
      const wanted = listOwn().filter(({ id }) => ids?.includes(id) ?? true);
      return { vms: wanted.map((cvm) => describeVm(cvm, sizes.get(cvm.id))) };
    },
    GetAppEnvEncryptPubKey: async (body) =>
      signEnvironmentKey(byApp.parse(body).app_id, await cvms.readRootEpoch()),
    GetSealedEnvPubKey: async (body) =>
      signSealingKey(byApp.parse(body).app_id, await cvms.readRootEpoch()),
    async CreateVm(body) {
      const { name, app_id, image, compose_file, encrypted_env, sealed_env, ...size } =
        createSchema.parse(body);
      const cvm = await cvms.create({
        name,
        appId: app_id,
        machine,
        domain,
        appCompose: compose_file,
        ...checkBoot(image, encrypted_env, sealed_env),
      });
      sizes.set(cvm.id, size);
      cvm.start();
      return { id: cvm.id };
    },
    UpdateVm(body) {
      const { id, compose_file, image, encrypted_env, sealed_env } = updateSchema.parse(body);
      const cvm = find(id);
      if (image !== undefined && cvm.status !== "stopped") throw new Error("the VM is not stopped");
      const name = image ?? cvm.image.name;
      const boot =
        encrypted_env === "" && sealed_env === ""
          ? checkBoot(name, cvm.encryptedEnv, cvm.sealedEnv ?? "")
          : checkBoot(name, encrypted_env, sealed_env);
      Object.assign(cvm, boot, { appCompose: compose_file ?? cvm.appCompose });
      return { id };
    },
    StartVm(body) {
      const cvm = find(byId.parse(body).id);
      if (cvm.status === "stopped") cvm.start();
    },
    ShutdownVm(body) {
      const cvm = find(byId.parse(body).id);
      if (cvm.status !== "running") throw new Error("the guest agent does not respond");
      cvm.stop();
    },
    StopVm: (body) => find(byId.parse(body).id).stop(),
  };
  return new Hono()
    .post("/prpc/:method", async (context) => {
      const name = context.req.param("method");
      const method = Object.hasOwn(methods, name) ? methods[name] : undefined;
      if (method === undefined) return context.json({ error: "Service not found" }, 404);
      return context.json((await method(await context.req.json())) ?? {});
    })
    .get("/logs", (context) => context.text(find(context.req.query("id")).bootError))
    .onError((error, context) => context.json({ error: error.message }, 400));
}

/** @throws Error unless the image is installed, and can read the environment */
function checkBoot(name: string, encryptedEnv: string, sealedEnv: string) {
  const image = images.find((one) => one.name === name);
  if (image === undefined) throw new Error("Image not found");
  if (sealedEnv !== "" && encryptedEnv !== "") throw new Error("there are two environments");
  if (sealedEnv !== "" && !image.sealed_env) throw new Error("the image takes no sealed_env");
  return { image, encryptedEnv, sealedEnv };
}

/** A VMM reports a VM as running from the moment at which its process starts. */
function describeVm(cvm: SimulatedCvm, size: Size | undefined) {
  const { id, name, status } = cvm;
  return {
    id,
    name,
    status: status === "starting" ? "running" : status,
    app_id: cvm.appId,
    instance_id: cvm.instanceId,
    boot_error: cvm.bootError,
    configuration: { name, image: cvm.image.name, compose_file: cvm.appCompose, ...size },
  };
}
