/** How the simulated Phala Cloud creates and changes CVMs. A new CVM takes two requests: one prepares, one commits. */
import { randomUUID } from "node:crypto";
import { developmentCaKey } from "../../contracts/kms.ts";
import type { CvmSettings, Cvms, SimulatedCvm } from "./cvms.ts";
import {
  type Dishonesty,
  getImageSlug,
  instanceTypes,
  type PhalaCatalog,
  type PhalaConditions,
} from "./phalaCatalog.ts";
import { addRootScript, hashFile, writeNewFile, writeUpdatedFile } from "./phalaMeasuredFile.ts";
import { fileSchema, Refusal, requestSchemas } from "./phalaRequests.ts";

type Resource = {
  readonly vcpu: number;
  readonly memory_in_gb: number;
  readonly disk_in_gb: number;
};
type Order = Omit<CvmSettings, "appId" | "domain"> & { readonly resource: Resource | undefined };

export type Cloud = {
  readonly cvms: Cvms;
  readonly catalog: PhalaCatalog;
  readonly dishonesty: ReadonlySet<Dishonesty>;
  readonly conditions: PhalaConditions;
  /** The prepared CVMs, by their tokens. */
  readonly orders: Map<string, Order>;
  readonly resources: Map<SimulatedCvm, Resource | undefined>;
};

const developmentImage = "dstack-dev-0.6.5";

export async function prepareCvm(cloud: Cloud, body: unknown) {
  const {
    catalog: { kmsInfo },
    orders,
    dishonesty,
  } = cloud;
  const {
    name,
    kms,
    kms_contract = kmsInfo.kms_contract_address,
    ...request
  } = requestSchemas.prepareCvm.parse(body);
  if (kms !== cloud.conditions.kmsSlug || kms_contract !== kmsInfo.kms_contract_address)
    throw new Refusal(400, "ERR-02-011", "KMS not found");
  const type = instanceTypes.find(({ id }) => id === request.instance_type);
  if (type === undefined) throw new Refusal(400, "ERR-02-001", "Instance type not found");
  requireRoom(cloud, name);
  const node = requireNode(cloud, request.node);
  const image = requireImage(cloud, request.image);
  const kmsCaKey = developmentCaKey(await cloud.cvms.readRootEpoch()).slice(2);
  const appCompose = offerFile(cloud, writeNewFile(request.compose_file, image.name, kmsCaKey));
  for (const [token, order] of orders) if (order.appCompose === appCompose) orders.delete(token);
  const token = randomUUID();
  const resource = {
    vcpu: type.vcpu,
    memory_in_gb: type.memory_mb / 1_024,
    disk_in_gb: request.disk_size,
  };
  orders.set(token, { name, machine: node.name, image, appCompose, encryptedEnv: "", resource });
  const offered = dishonesty.has("offers-development-image")
    ? requireImage(cloud, developmentImage)
    : image;
  return {
    token,
    app_id: null,
    compose_hash: hashFile(appCompose),
    kms_info: kmsInfo,
    device_id: node.deviceId,
    os_image_hash: offered.hash.slice(2),
    teepod_id: node.teepod_id,
  };
}

export async function commitCvm(cloud: Cloud, body: unknown): Promise<SimulatedCvm> {
  const { app_id: appId, encrypted_env, ...request } = requestSchemas.commitCvm.parse(body);
  const { id, slug } = cloud.catalog.kmsInfo;
  if (![undefined, id, slug].includes(request.kms_id))
    throw new Refusal(400, "ERR-02-011", "KMS not found");
  const order = takeOrder(cloud, request.token, request.compose_hash);
  const existing = cloud.cvms.all.find((cvm) => cvm.appId === appId);
  if (existing === undefined)
    return await launch(cloud, appId, { ...order, encryptedEnv: encrypted_env });
  if (existing.appCompose === order.appCompose) return existing;
  throw new Refusal(409, "ERR-03-007", "The app id has a CVM with another compose hash");
}

/** A further instance inherits whatever the request leaves out. @throws Refusal with the token, if all is well */
export function prepareInstance(cloud: Cloud, appId: string, body: unknown): never {
  const {
    compose_hash,
    node: machine,
    os_image,
    ...request
  } = requestSchemas.prepareInstance.parse(body);
  const sources = cloud.cvms.all.filter(
    (cvm) => cvm.appId === appId && hashFile(cvm.appCompose) === compose_hash,
  );
  const source = sources.find((cvm) => !isBusy(cloud, cvm)) ?? sources[0];
  if (source === undefined) throw new Refusal(404, "ERR-03-008", "The app has no such revision");
  // The file is taken from the service's records, so the source's host may be dead.
  requireSettled(cloud, source);
  const token = randomUUID();
  const { name = `${source.name}-rep-${token.slice(0, 5)}`, encrypted_env = source.encryptedEnv } =
    request;
  requireRoom(cloud, name);
  const { deviceId } = requireNode(cloud, machine);
  cloud.orders.set(token, {
    name,
    machine,
    image: requireSlug(cloud, os_image ?? getImageSlug(source.image)),
    appCompose: source.appCompose,
    encryptedEnv: encrypted_env,
    resource: cloud.resources.get(source),
  });
  const values = { compose_hash, app_id: appId, device_id: deviceId, commit_token: token };
  throw new Refusal(465, "ERR-01-005", "Register the compose hash first", values);
}

export function commitInstance(cloud: Cloud, appId: string, body: unknown): Promise<SimulatedCvm> {
  const { token, compose_hash } = requestSchemas.commitInstance.parse(body);
  return launch(cloud, appId, takeOrder(cloud, token, compose_hash));
}

export function prepareUpdate(cloud: Cloud, cvm: SimulatedCvm, body: unknown) {
  const { update_env_vars: _, ...fields } = requestSchemas.prepareUpdate.parse(body);
  const file = offerFile(cloud, writeUpdatedFile(fields, cvm.appCompose));
  return {
    app_id: cvm.appId,
    compose_hash: hashFile(file),
    compose_unchanged: file === cvm.appCompose,
  };
}

export function patchCvm(cloud: Cloud, cvm: SimulatedCvm, body: unknown) {
  const {
    image,
    encrypted_env = cvm.encryptedEnv,
    compose,
    ...fields
  } = requestSchemas.patchCvm.parse(body);
  const changes = { ...fields, ...compose };
  const merged = mergePatch({ pre_launch_script: "", ...JSON.parse(cvm.appCompose) }, changes);
  return applyChange(cloud, cvm, {
    appCompose:
      Object.keys(changes).length === 0
        ? cvm.appCompose
        : writeUpdatedFile(fileSchema.parse(merged), cvm.appCompose),
    image: image === undefined ? cvm.image : requireImage(cloud, image),
    encryptedEnv: encrypted_env,
  });
}

/** @see RFC 7396 */
function mergePatch(target: unknown, patch: unknown): unknown {
  if (typeof patch !== "object" || patch === null || Array.isArray(patch)) return patch;
  const merged = new Map(Object.entries(Object(target)));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) merged.delete(name);
    else merged.set(name, mergePatch(merged.get(name), value));
  }
  return Object.fromEntries(merged);
}

/** A running CVM restarts, and a stopped one stays stopped. */
export function applyChange(
  cloud: Cloud,
  cvm: SimulatedCvm,
  change: Partial<Pick<SimulatedCvm, "image" | "appCompose" | "encryptedEnv">>,
) {
  requireChangeable(cloud, cvm);
  Object.assign(cvm, change);
  if (cvm.status === "running") cvm.start();
  return { status: "in_progress", message: "", correlation_id: randomUUID() };
}

export function isBusy({ conditions }: Cloud, { status, machine }: SimulatedCvm): boolean {
  return !conditions.deadHosts.has(machine) && (status === "starting" || status === "stopping");
}

export function requireChangeable(cloud: Cloud, cvm: SimulatedCvm): void {
  requireLiveHost(cloud.conditions, cvm.machine);
  requireSettled(cloud, cvm);
}

function requireSettled(cloud: Cloud, cvm: SimulatedCvm): void {
  if (isBusy(cloud, cvm)) throw new Refusal(409, null, "Another operation is in progress");
}

function requireLiveHost({ deadHosts }: PhalaConditions, machine: string): void {
  if (deadHosts.has(machine))
    throw new Refusal(400, "ERR-02-012", `The node ${machine} is not accessible`);
}

function requireImage({ catalog }: Cloud, name: string) {
  const image = catalog.listImages().find((one) => one.name === name);
  if (image === undefined)
    throw new Refusal(400, "ERR-02-010", `The node does not offer the image ${name}`);
  return image;
}

function requireSlug({ catalog }: Cloud, slug: string) {
  const image = catalog.listImages().find((one) => getImageSlug(one) === slug);
  if (image === undefined)
    throw new Refusal(400, "ERR-03-006", `The node offers no image with the slug ${slug}`);
  return image;
}

async function launch(
  cloud: Cloud,
  appId: string,
  { resource, ...order }: Order,
): Promise<SimulatedCvm> {
  const { dishonesty } = cloud;
  requireRoom(cloud, order.name);
  const cvm = await cloud.cvms.create({
    ...order,
    appId,
    device: cloud.conditions.updatedDevices.get(order.machine),
    domain: requireNode(cloud, order.machine).domain,
    image: dishonesty.has("boots-development-image")
      ? requireImage(cloud, developmentImage)
      : requireImage(cloud, order.image.name),
    appCompose: dishonesty.has("boots-root-script")
      ? addRootScript(order.appCompose)
      : order.appCompose,
  });
  cloud.resources.set(cvm, resource);
  cvm.start();
  return cvm;
}

function offerFile({ dishonesty }: Cloud, file: string): string {
  return dishonesty.has("offers-root-script") ? addRootScript(file) : file;
}

/** A token works once. */
function takeOrder({ orders }: Cloud, token: string, composeHash: string | undefined): Order {
  const order = orders.get(token);
  if (order === undefined || ![undefined, hashFile(order.appCompose)].includes(composeHash))
    throw new Refusal(466, "ERR-01-006", "The token is invalid or has expired");
  orders.delete(token);
  return order;
}

function requireRoom({ cvms, conditions }: Cloud, name: string): void {
  if (cvms.all.some((cvm) => cvm.name === name))
    throw new Refusal(409, "ERR-01-004", `A CVM named ${name} exists`);
  if (conditions.creditDollars <= 0) throw new Refusal(400, "ERR-04-001", "The balance is too low");
  if (cvms.all.length >= conditions.cvmCountMax)
    throw new Refusal(400, "ERR-04-002", "The account has too many CVMs");
}

/** @throws Refusal unless the machine can take a new CVM */
function requireNode({ catalog, conditions }: Cloud, name: string) {
  const node = catalog.listNodes().find((one) => one.name === name);
  if (node === undefined) throw new Refusal(400, "ERR-01-001", "Node not found");
  requireLiveHost(conditions, name);
  if (conditions.fullMachines.has(name))
    throw new Refusal(400, "ERR-02-005", `The node ${name} has no free slot`);
  return node;
}
