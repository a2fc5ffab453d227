/**
 * The API of dstack's VMM, as far as `vmm-cli.py` needs it to run a member. It refuses unknown fields.
 *
 * @see https://github.com/Dstack-TEE/dstack, vmm/rpc/proto/vmm_rpc.proto
 */
import { Hono } from "hono";
import { z } from "zod";
import type { Cvms, SimulatedCvm } from "./cvms.ts";
import { signEnvironmentKey } from "./environmentKey.ts";
import { simulatedImages } from "./simulatedImages.ts";

const appId = z.string().regex(/^[0-9a-f]{40}$/);
const byId = z.strictObject({ id: z.string() });
const createSchema = z.strictObject({
  name: z.string().regex(/^[\w-]{1,64}$/),
  image: z.string(),
  compose_file: z.string(),
  vcpu: z.number().int().positive(),
  memory: z.number().int().positive(),
  disk_size: z.number().int().positive(),
  app_id: appId,
  user_config: z.string(),
  ports: z.array(z.unknown()),
  hugepages: z.boolean(),
  pin_numa: z.boolean(),
  stopped: z.boolean(),
  no_tee: z.literal(false),
  kms_urls: z.array(z.url()).min(1),
  gateway_urls: z.array(z.url()).min(1),
  encrypted_env: z.string(),
});
const updateSchema = byId.extend({
  compose_file: z.string().optional(),
  encrypted_env: z.string().optional(),
});

/** @param machine the name of the host's device */
export function createSimulatedVmm(cvms: Cvms, machine: string, gatewayPort: number): Hono {
  const domain = `${machine}.localhost`;
  const listOwn = () => cvms.all.filter((cvm) => cvm.machine === machine);
  const find = (id: string) => {
    const cvm = listOwn().find((one) => one.id === id);
    if (cvm === undefined) throw new Error("VM not found");
    return cvm;
  };
  const methods: Readonly<Record<string, (body: unknown) => unknown>> = {
    GetMeta: () => ({
      kms: { url: `https://kms.${domain}:9201` },
      gateway: { url: `https://gateway.${domain}:9202`, base_domain: domain, port: gatewayPort },
    }),
    ListImages: () => ({ images: simulatedImages.map(({ name, is_dev }) => ({ name, is_dev })) }),
    Status: () => ({ vms: listOwn().map(describeVm) }),
    GetInfo: (body) => ({ found: true, info: describeVm(find(byId.parse(body).id)) }),
    GetAppEnvEncryptPubKey: (body) =>
      signEnvironmentKey(z.strictObject({ app_id: appId }).parse(body).app_id),
    async CreateVm(body) {
      const request = createSchema.parse(body);
      const image = simulatedImages.find(({ name }) => name === request.image);
      if (image === undefined) throw new Error("Image not found");
      const { name, app_id, compose_file, encrypted_env } = request;
      const cvm = await cvms.create({
        name,
        appId: app_id,
        machine,
        domain,
        image,
        appCompose: compose_file,
        encryptedEnv: encrypted_env,
      });
      if (!request.stopped) cvm.start();
      return { id: cvm.id };
    },
    UpgradeApp(body) {
      const { id, compose_file, encrypted_env } = updateSchema.parse(body);
      const cvm = find(id);
      cvm.appCompose = compose_file ?? cvm.appCompose;
      cvm.encryptedEnv = encrypted_env ?? cvm.encryptedEnv;
      return { id };
    },
    StartVm(body) {
      const cvm = find(byId.parse(body).id);
      if (cvm.status === "stopped") cvm.start();
    },
    ShutdownVm: (body) => find(byId.parse(body).id).stop(),
    StopVm: (body) => find(byId.parse(body).id).stop(),
  };
  return new Hono()
    .post("/prpc/:method", async (context) => {
      const name = context.req.param("method");
      const method = Object.hasOwn(methods, name) ? methods[name] : undefined;
      if (method === undefined) return context.json({ error: "Service not found" }, 404);
      return context.json((await method(await context.req.json())) ?? {});
    })
    .onError((error, context) => context.json({ error: error.message }, 400));
}

/** A VMM reports a VM as running from the moment at which its process starts. */
function describeVm({
  id,
  name,
  status,
  appId: app_id,
  instanceId,
  bootError,
  appCompose,
  image,
}: SimulatedCvm) {
  return {
    id,
    name,
    status: status === "starting" ? "running" : status,
    app_id,
    instance_id: instanceId,
    boot_error: bootError,
    configuration: { name, image: image.name, compose_file: appCompose },
  };
}
