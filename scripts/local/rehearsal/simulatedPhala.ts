/**
 * Phala Cloud's API, as far as `deploy` needs it. Its client library's schemas check the requests, and unknown fields
 * are refused. It follows that library's documentation; nobody has compared it with the real service.
 */
import * as phala from "@phala/cloud";
import { type Context, Hono } from "hono";
import { z } from "zod";
import { computeComposeHash } from "../../operations/release/composeHash.ts";
import type { Cvms, SimulatedCvm } from "./cvms.ts";
import { signEnvironmentKey } from "./environmentKey.ts";
import {
  createPhalaCatalog,
  type Dishonesty,
  type PhalaCatalog,
  type PhalaConditions,
  writeComposeFile,
} from "./phalaCatalog.ts";
import { newerImage, simulatedImages } from "./simulatedImages.ts";

export type SimulatedPhalaOptions = {
  readonly cvms: Cvms;
  readonly kms: `0x${string}`;
  readonly gatewayPort: number;
  readonly apiKey: string;
  /** Read for each request, so it may change. */
  readonly dishonesty: Set<Dishonesty>;
  readonly conditions: PhalaConditions;
};

type Cloud = SimulatedPhalaOptions & {
  readonly catalog: PhalaCatalog;
  /** By the compose hash, the last file that was provisioned with it. */
  readonly files: Map<string, string>;
  readonly provisions: Map<
    string,
    { readonly name: string; readonly nodeId: number; readonly image: string }
  >;
  /** The requests for further instances that wait for their second part, by their tokens. */
  readonly instanceRequests: Map<
    string,
    { readonly nodeId: number; readonly encryptedEnv: string }
  >;
};

/** An error response in the API's own format. */
class Refusal extends Error {
  readonly status: number;
  readonly details: object;
  constructor(status: number, code: string, message: string, details: readonly object[] = []) {
    super(message);
    this.status = status;
    this.details = { error_code: code, message, details };
  }
}

const composeFields = [
  ...[
    "manifest_version",
    "name",
    "runner",
    "docker_compose_file",
    "pre_launch_script",
    "allowed_envs",
    "storage_fs",
  ],
  ...[
    "kms_enabled",
    "gateway_enabled",
    "local_key_provider_enabled",
    "key_provider_id",
    "no_instance_id",
    "secure_time",
  ],
  ...["public_logs", "public_sysinfo", "public_tcbinfo", "port_policy", "requirements"],
];

export function createSimulatedPhala(options: SimulatedPhalaOptions): Hono {
  const { cvms, apiKey, dishonesty } = options;
  const catalog = createPhalaCatalog(options);
  const cloud: Cloud = {
    ...options,
    catalog,
    files: new Map(),
    provisions: new Map(),
    instanceRequests: new Map(),
  };
  const find = (context: Context) => {
    const cvm = cvms.all.find(
      ({ id }) => id.replaceAll("-", "") === context.req.param("id")?.replaceAll("-", ""),
    );
    if (cvm === undefined) throw new Refusal(404, "ERR-03-001", "CVM not found");
    return cvm;
  };
  return new Hono()
    .basePath("/api/v1")
    .use(async (context, next) =>
      context.req.header("x-api-key") === apiKey
        ? next()
        : context.json({ detail: "Invalid API key" }, 401),
    )
    .get("/teepods/available", (context) => context.json(catalog.listNodes()))
    .get("/instance-types", (context) => context.json(catalog.instanceTypes))
    .get("/kms/:kms/pubkey/:app_id", (context) => {
      const { app_id } = phala.GetAppEnvEncryptPubKeyRequestSchema.parse(context.req.param());
      const { public_key, signature } = signEnvironmentKey(
        app_id,
        dishonesty.has("own-environment-key") ? 1 : 0,
      );
      return context.json({ public_key, signature });
    })
    .get("/cvms/paginated", (context) => {
      const items = context.req.query("page") === "1" ? cvms.all.map(catalog.describeCvm) : [];
      return context.json({ items, total: cvms.all.length, page: 1, page_size: 100, pages: 1 });
    })
    .post("/cvms/provision", async (context) =>
      context.json(provision(cloud, await context.req.json())),
    )
    .post("/cvms", async (context) =>
      context.json({ vm_uuid: (await commit(cloud, await context.req.json())).id }),
    )
    .post("/apps/:appId/instances", async (context) => {
      const request = phala.CreateAppInstanceRequestSchema.parse({
        ...(await context.req.json()),
        ...context.req.param(),
      });
      return context.json({ vm_uuid: (await createInstance(cloud, request)).id });
    })
    .get("/cvms/:id/compose_file", (context) => context.json(JSON.parse(find(context).appCompose)))
    .post("/cvms/:id/compose_file/provision", async (context) => {
      const { update_env_vars: _, ...fields } = requireOnly(await context.req.json(), [
        ...composeFields,
        "update_env_vars",
      ]);
      phala.LooseAppComposeSchema.parse(fields);
      return context.json({
        app_id: find(context).appId,
        device_id: null,
        compose_hash: storeFile(cloud, fields),
      });
    })
    .patch("/cvms/:id/compose_file", async (context) => {
      const body = requireOnly(await context.req.json(), [
        "compose_hash",
        "encrypted_env",
        "env_keys",
        "update_env_vars",
      ]);
      const cvm = find(context);
      const request = phala.CommitCvmComposeFileUpdateRequestSchema.parse({ ...body, id: cvm.id });
      const encryptedEnv =
        request.update_env_vars === true ? (request.encrypted_env ?? "") : cvm.encryptedEnv;
      restart(cvm, { appCompose: requireFile(cloud, request.compose_hash), encryptedEnv });
      return context.body(null, 202);
    })
    .patch("/cvms/:id/envs", async (context) => {
      const body = requireOnly(await context.req.json(), ["encrypted_env"]);
      const cvm = find(context);
      restart(cvm, {
        encryptedEnv: phala.UpdateCvmEnvsRequestSchema.parse({ ...body, id: cvm.id }).request
          .encrypted_env,
      });
      return context.json({
        status: "in_progress",
        message: "",
        correlation_id: "",
        allowed_envs_changed: false,
      });
    })
    .patch("/cvms/:id", async (context) => {
      restart(find(context), { image: requireImage((await context.req.json()).image) });
      return context.json({}, 202);
    })
    .post("/cvms/:id/start", (context) => {
      restart(find(context), {});
      return context.json({});
    })
    .onError((error) =>
      error instanceof Refusal
        ? Response.json(error.details, { status: error.status })
        : Response.json({ detail: error.message }, { status: 422 }),
    );
}

function requireOnly(body: unknown, names: readonly string[]): Readonly<Record<string, unknown>> {
  const fields = z.record(z.string(), z.unknown()).parse(body);
  const unknown = Object.keys(fields).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Refusal(422, "ERR-02-008", `Unknown field: ${unknown}`);
  return fields;
}

function provision(cloud: Cloud, body: unknown) {
  const { catalog, cvms, kms, dishonesty } = cloud;
  const names = [
    "name",
    "teepod_id",
    "instance_type",
    "disk_size",
    "image",
    "kms",
    "kms_contract",
    "listed",
    "compose_file",
  ];
  const { compose_file: fields } = requireOnly(body, names);
  const {
    name,
    teepod_id: nodeId = 0,
    image = "",
    instance_type,
    ...request
  } = phala.ProvisionCvmRequestSchema.parse(body);
  if (cvms.all.some((cvm) => cvm.name === name))
    throw new Refusal(400, "ERR-01-004", `A CVM named ${name} exists`);
  if (request.kms !== "BASE" || request.kms_contract !== kms)
    throw new Refusal(400, "ERR-02-011", "KMS not found");
  if (!catalog.hasInstanceType(instance_type))
    throw new Refusal(400, "ERR-02-001", "Instance type not found");
  const node = requireNode(cloud, nodeId);
  const compose_hash = storeFile(cloud, requireOnly(fields, composeFields));
  cloud.provisions.set(compose_hash, { name, nodeId, image });
  const { hash } = requireImage(
    dishonesty.has("offers-development-image") ? "dstack-dev-0.6.5" : image,
  );
  return {
    compose_hash,
    kms_info: node.kms,
    device_id: node.deviceId,
    os_image_hash: hash.slice(2),
    teepod_id: nodeId,
  };
}

async function commit(cloud: Cloud, body: unknown): Promise<SimulatedCvm> {
  requireOnly(body, [
    "app_id",
    "compose_hash",
    "kms_id",
    "encrypted_env",
    "env_keys",
    "contract_address",
    "deployer_address",
  ]);
  const {
    app_id: appId,
    compose_hash,
    encrypted_env,
    kms_id,
  } = phala.CommitCvmProvisionRequestSchema.parse(body);
  const appCompose = requireFile(cloud, compose_hash);
  const existing = cloud.cvms.all.find((cvm) => cvm.appId === appId);
  if (existing?.appCompose === appCompose) return existing;
  if (existing !== undefined)
    throw new Refusal(409, "ERR-03-007", "The app id has a CVM with another compose hash");
  const { name, nodeId, image } = cloud.provisions.get(compose_hash) ?? {
    name: "",
    nodeId: 0,
    image: "",
  };
  if (requireNode(cloud, nodeId).kms.slug !== kms_id)
    throw new Refusal(400, "ERR-02-011", "KMS not found");
  return await launch(cloud, nodeId, {
    name,
    appId,
    appCompose,
    image: requireImage(image),
    encryptedEnv: encrypted_env ?? "",
  });
}

/** An app with a contract needs two requests. The first one is refused with a token. */
async function createInstance(
  cloud: Cloud,
  request: phala.CreateAppInstanceRequest,
): Promise<SimulatedCvm> {
  const {
    appId,
    compose_hash = "",
    node_id: nodeId = 0,
    encrypted_env: encryptedEnv = "",
    token = "",
  } = request;
  const template = cloud.cvms.all.find((cvm) => cvm.appId === appId);
  if (template === undefined) throw new Refusal(404, "ERR-03-001", "App not found");
  const appCompose = requireFile(cloud, compose_hash);
  const first = cloud.instanceRequests.get(token);
  if (first === undefined) {
    const value = crypto.randomUUID();
    cloud.instanceRequests.set(value, { nodeId, encryptedEnv });
    throw new Refusal(465, "ERR-01-005", "Register the compose hash first", [
      { field: "commit_token", value },
    ]);
  }
  cloud.instanceRequests.delete(token);
  const name = `${template.name}-rep-${cloud.cvms.all.length}`;
  return await launch(cloud, first.nodeId, {
    name,
    appId,
    appCompose,
    image: template.image,
    encryptedEnv: first.encryptedEnv,
  });
}

async function launch(
  cloud: Cloud,
  nodeId: number,
  settings: Pick<SimulatedCvm, "name" | "appId" | "appCompose" | "image" | "encryptedEnv">,
): Promise<SimulatedCvm> {
  const { name: machine, domain } = requireNode(cloud, nodeId);
  const image = cloud.dishonesty.has("boots-development-image")
    ? requireImage("dstack-dev-0.6.5")
    : settings.image;
  const appCompose = cloud.dishonesty.has("boots-root-script")
    ? writeComposeFile(JSON.parse(settings.appCompose), true)
    : settings.appCompose;
  const cvm = await cloud.cvms.create({ ...settings, machine, domain, image, appCompose });
  cvm.start();
  return cvm;
}

function restart(
  cvm: SimulatedCvm,
  change: Partial<Pick<SimulatedCvm, "image" | "appCompose" | "encryptedEnv">>,
): void {
  if (cvm.status === "starting")
    throw new Refusal(409, "ERR-03-009", "Another operation is in progress");
  Object.assign(cvm, change).start();
}

function storeFile(
  { files, dishonesty }: Cloud,
  fields: Readonly<Record<string, unknown>>,
): string {
  const file = writeComposeFile(fields, dishonesty.has("offers-root-script"));
  const hash = computeComposeHash(Buffer.from(file));
  files.set(hash, file);
  return hash;
}

function requireFile({ files }: Cloud, hash: string): string {
  const file = files.get(hash);
  if (file === undefined)
    throw new Refusal(404, "ERR-02-008", "No such compose hash was provisioned");
  return file;
}

function requireNode({ catalog }: Cloud, id: number) {
  const node = catalog.nodes.find((one) => one.id === id);
  if (node === undefined) throw new Refusal(400, "ERR-02-012", "Node not accessible");
  return node;
}

function requireImage(name: string) {
  const image = [...simulatedImages, newerImage].find((one) => one.name === name);
  if (image === undefined) throw new Refusal(400, "ERR-02-010", "Image not found");
  return image;
}
