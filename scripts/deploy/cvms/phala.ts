/**
 * Runs the CVMs on Phala Cloud. Its API creates only one CVM for an app id, and returns that one if it is asked again.
 * So the other members are further instances of that app. The head of simulatedPhala.ts lists the API's sources.
 */
import { isDeepStrictEqual } from "node:util";
import { encryptEnvVars } from "@phala/dstack-sdk/encrypt-env-vars";
import { verifyEnvEncryptPublicKeyLegacy } from "@phala/dstack-sdk/verify-env-encrypt-public-key";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { phalaKmsContracts } from "../../contracts/phalaKms.ts";
import type { Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import { readEnvironment } from "../../deploymentState/files.ts";
import { rootKeyToAddress } from "../../deploymentState/kms.ts";
import { chooseMachineSize, choosePhalaInstanceType } from "../../deploymentState/machineSize.ts";
import { UsageError } from "../../lib/command.ts";
import { parseAppCompose } from "../../release/composeHash.ts";
import { findProviderForm } from "../../release/providerFile.ts";
import { requireOffer } from "./offers.ts";
import { hexSchema, isTransient, openPhalaApi, PhalaError } from "./phalaApi.ts";
import { buildCvmPath, type CvmReader, fetchBootLog, fetchFile, listCvms } from "./phalaCvms.ts";
import { describeCvm, findLimitProblems, type ImageSlugs, listMachines } from "./phalaResources.ts";
import {
  type App,
  type Cvm,
  nameCvm,
  type Offer,
  type Placement,
  type Provider,
  toLowerHex,
} from "./provider.ts";
import { HopelessError, waitUntilSolved } from "./wait.ts";

export type PhalaOptions = Pick<Deployment, "chainId" | "kms" | "values" | "furtherServices"> & {
  /** The deployment's folder. */
  readonly dir: string;
  readonly environment: NodeJS.ProcessEnv;
  /** Sends all requests. */
  readonly fetch?: typeof fetch;
};

type Fields = Readonly<Record<string, unknown>>;
type Context = PhalaOptions & CvmReader & ImageSlugs & { kmsSlug?: string };

const kmsLagMsMax = 45 * 60_000;

/** @throws UsageError */
export async function openPhala(options: PhalaOptions): Promise<Provider> {
  if (phalaKmsContracts[options.chainId] === undefined) {
    throw new UsageError(
      `--rpc is on chain ${options.chainId}: expected Ethereum or Base, where Phala Cloud has a KMS`,
    );
  }
  const api = openPhalaApi(options.environment, options.fetch);
  const context: Context = {
    ...options,
    api,
    instanceIds: new Map(),
    machineNames: new Map(),
    imageSlugs: new Map(),
  };
  return {
    name: "Phala Cloud",
    listMachines: () => listMachines(context),
    listCvms: (contract) => listCvms(context, contract),
    describeCvm: () => describeCvm(context),
    findLimitProblems: (...args) => findLimitProblems(context, ...args),
    offerCvm: (...args) => offerCvm(context, ...args),
    offerUpdate: (app, cvm) => prepareUpdate(context, app, cvm),
    // One KMS serves all machines.
    checkKeys: (app, boots) => (boots.length === 0 ? [] : [fetchEnvironmentKey(context, app, 1)]),
    create: (...args) => create(context, ...args),
    update: (...args) => update(context, ...args),
    async changeImage(_app, member, { id }, image, beforeRestart) {
      await beforeRestart();
      const action = `give ${member} the image ${image.name}`;
      await api.change({
        action,
        method: "PATCH",
        path: buildCvmPath(id),
        body: { image: image.name },
      });
    },
    start: ({ id }) =>
      api.change({
        action: `start the CVM ${id}`,
        method: "POST",
        path: `${buildCvmPath(id)}/start`,
      }),
    fetchBootLog: (cvm) => fetchBootLog(api, cvm),
    fetchFile: (cvm) => fetchFile(api, cvm),
  };
}

/** Without the empty script, Phala Cloud would add its own, which runs as root. */
function buildComposeFile({ appCompose }: Pick<App, "appCompose">): Fields {
  return { pre_launch_script: "", ...parseAppCompose(Buffer.from(appCompose)) };
}

const kmsContractsSchema = z.object({
  items: z.array(
    z.object({
      slug: z.string().nullable(),
      chain_id: z.number(),
      contract_address: hexSchema(20).nullable().catch(null),
    }),
  ),
});

/** Requests name a KMS contract by its slug, and one chain may have several such contracts. */
async function fetchKmsSlug(context: Context, attempts?: number): Promise<string> {
  const { api, chainId, kms, kmsSlug } = context;
  if (kmsSlug !== undefined) return kmsSlug;
  const request = { action: "list its KMS contracts", path: "/kms?page_size=100" };
  const { items } = await api.query(request, kmsContractsSchema, attempts);
  const { slug } =
    items.find((item) => item.chain_id === chainId && item.contract_address === kms) ?? {};
  if (!slug)
    throw new HopelessError(
      `Phala Cloud lists no KMS with the contract ${kms} on chain ${chainId}: check --kms`,
    );
  context.kmsSlug = slug;
  return slug;
}

const preparationSchema = z.object({
  token: z.string(),
  compose_hash: hexSchema(32),
  os_image_hash: hexSchema(32).nullish(),
  device_id: hexSchema(32).nullish(),
  kms_info: z.object({
    id: z.string(),
    slug: z.string().nullish(),
    chain_id: z.number().nullish(),
    kms_contract_address: hexSchema(20).nullable().catch(null),
  }),
});

/** A request to /cvms without a token or a compose hash creates nothing. */
async function prepareCvm(
  context: Context,
  app: Pick<App, "contract" | "appCompose">,
  { member, machine, image }: Placement,
) {
  const { api, chainId, kms, values, furtherServices } = context;
  const { disk } = chooseMachineSize(values);
  // Phala Cloud refuses this field for a new CVM, and adds it to the file itself.
  const { tproxy_enabled: _, ...file } = buildComposeFile(app);
  const body = {
    name: nameCvm(app.contract, member),
    node: machine.name,
    instance_type: choosePhalaInstanceType({ values, furtherServices }),
    disk_size: disk,
    image: image.name,
    prefer_dev: false,
    kms: await fetchKmsSlug(context),
    kms_contract: kms,
    listed: false,
    compose_file: file,
  };
  const action = `prepare a CVM on ${machine.name}`;
  const prepared = await api.query(
    { action, method: "POST", path: "/cvms", body },
    preparationSchema,
  );
  const { token, kms_info: server } = prepared;
  if (server.chain_id !== chainId || server.kms_contract_address !== kms) {
    throw new Error(
      `Phala Cloud would give ${member} its keys from another KMS: expected ${kms} on chain ${chainId}`,
    );
  }
  const offer: Offer = {
    composeHash: prepared.compose_hash,
    osImageHash: prepared.os_image_hash ?? null,
    device: prepared.device_id ?? null,
  };
  return { offer, token, kmsId: server.slug || server.id };
}

/** A further instance gets its file from an existing CVM, or from an update of that file. */
async function offerCvm(
  context: Context,
  ...[app, placement]: Parameters<Provider["offerCvm"]>
): Promise<Offer> {
  const { offer } = await prepareCvm(context, app, placement);
  const cvms = await listCvms(context, app.contract);
  const source = chooseSource(cvms);
  if (source === undefined) return offer;
  const current = cvms.find(
    ({ composeHash }) => findProviderForm(app.appCompose, composeHash.slice(2)) !== null,
  );
  return {
    ...offer,
    composeHash: current?.composeHash ?? (await prepareUpdate(context, app, source)),
  };
}

/** A CVM's name is unique in an account, so not even a request that arrives late creates a second one for a member. */
async function create(
  context: Context,
  ...[app, placement, beforeRequest]: Parameters<Provider["create"]>
): Promise<void> {
  const { api } = context;
  const { member, machine, image } = placement;
  const name = nameCvm(app.contract, member);
  const cvms = await listCvms(context, app.contract);
  if (cvms.some((cvm) => cvm.name === name)) return;
  // The service may refuse to copy a CVM whose host is dead, so a running one with an earlier file is the better source.
  const current = cvms.filter(({ composeHash }) => composeHash === app.composeHash);
  const running = cvms.filter(
    ({ state, composeHash }) => state === "running" && app.bootableHashes?.includes(composeHash),
  );
  const source =
    current.find(({ state }) => state !== "unreachable") ??
    chooseSource(running) ??
    current[0] ??
    chooseSource(cvms);
  if (source === undefined) return await createFirst(context, app, placement);
  await awaitSource(context, app, member, source);
  if (source.composeHash !== app.composeHash) await requireUpdate(context, app, member, source);

  const compose_hash = source.composeHash.slice(2);
  const encrypted_env = await encryptEnvironment(context, app, member);
  const path = `/apps/${app.contract.slice(2)}/instances`;
  const send = (body: object) =>
    api.change({ action: `create the CVM of ${member}`, method: "POST", path, body });
  // An instance inherits its image, so the usual request needs no field that few users of the API send.
  const osImage = cvms.every(({ osImageHash }) => osImageHash === image.hash)
    ? {}
    : { os_image: context.imageSlugs.get(image.hash) ?? image.name };
  await beforeRequest();
  try {
    await send({ name, node: machine.name, ...osImage, compose_hash, encrypted_env });
  } catch (error) {
    if (!(error instanceof PhalaError) || error.commitToken === undefined) throw error;
    await send({ token: error.commitToken, compose_hash, transaction_hash: "already-registered" });
  }
}

/** An unreachable CVM is not waited for, because the service has its file, and its host may never return. */
async function awaitSource(context: Context, app: App, member: string, source: Cvm): Promise<void> {
  await waitUntilSolved(member, async () => {
    const cvms = await listCvms(context, app.contract);
    const sources = cvms.filter(({ composeHash }) => composeHash === source.composeHash);
    const [first] = sources;
    if (first === undefined || sources.some(({ state }) => state !== "changing")) return null;
    return `it is copied from the CVM ${first.id}, for which Phala Cloud reports an operation and the status "${first.status}": if its host is lost, delete it`;
  });
}

/**
 * A further instance can only begin with a file that the app already has. If no CVM has the present one yet, it begins
 * with the file that most CVMs run, and is updated before it is admitted.
 */
function chooseSource(cvms: readonly Cvm[]): Cvm | undefined {
  const countRunning = (source: Cvm) =>
    cvms.filter((cvm) => cvm.state === "running" && cvm.composeHash === source.composeHash).length;
  const isUnreachable = ({ state }: Cvm) => Number(state === "unreachable");
  return cvms.toSorted(
    (a, b) => countRunning(b) - countRunning(a) || isUnreachable(a) - isUnreachable(b),
  )[0];
}

async function createFirst(context: Context, app: App, placement: Placement): Promise<void> {
  const { member } = placement;
  // The plan's token may have expired, or have been voided by another preparation of the same file.
  const { offer, token, kmsId } = await prepareCvm(context, app, placement);
  requireOffer(offer, { ...placement, composeHash: app.composeHash });
  const body = {
    token,
    app_id: app.contract.slice(2),
    compose_hash: app.composeHash.slice(2),
    kms_id: kmsId,
    contract_address: app.contract,
    deployer_address: app.owner,
    encrypted_env: await encryptEnvironment(context, app, member),
  };
  await context.api.change({
    action: `create the CVM of ${member}`,
    method: "POST",
    path: "/cvms",
    body,
  });
}

/** `PATCH /cvms/ID` cannot serve for a plan: it restarts the CVM at once if the contract allows the new file. */
async function prepareUpdate(
  { api }: Context,
  app: Pick<App, "appCompose">,
  { id }: Cvm,
): Promise<Bytes32> {
  const { compose_hash } = await api.query(
    {
      action: `prepare an update of the CVM ${id}`,
      method: "POST",
      path: `${buildCvmPath(id)}/compose_file/provision`,
      body: buildComposeFile(app),
    },
    z.object({ compose_hash: hexSchema(32) }),
  );
  return compose_hash;
}

async function requireUpdate(context: Context, app: App, member: string, cvm: Cvm): Promise<void> {
  const offered = await prepareUpdate(context, app, cvm);
  if (offered === app.composeHash) return;
  throw new Error(
    `Phala Cloud would now give ${member} the compose hash ${offered}: expected ${app.composeHash}`,
  );
}

/** The service applies a patch only if the contract allows the resulting file. */
async function update(
  context: Context,
  ...[app, member, cvm, beforeRestart]: Parameters<Provider["update"]>
): Promise<void> {
  const encrypted_env = await encryptEnvironment(context, app, member);
  const patch = async (path: string, changes: object) => {
    await beforeRestart();
    const body = { ...changes, encrypted_env };
    await context.api.change({ action: `update ${member}`, method: "PATCH", path, body });
  };
  const path = buildCvmPath(cvm.id);
  if (cvm.composeHash === app.composeHash) return await patch(`${path}/envs`, {});
  await requireUpdate(context, app, member, cvm);
  await patch(path, buildPatch(await fetchFile(context.api, cvm), buildComposeFile(app)));
}

/** Only the changed fields are sent, because the service may reorder `allowed_envs`. null removes a field. */
function buildPatch(current: Fields, next: Fields): object {
  const pickChanged = (...names: readonly string[]) =>
    Object.fromEntries(
      names
        .filter((name) => !isDeepStrictEqual(current[name], next[name]))
        .map((name) => [name, next[name] ?? null]),
    );
  const compose = pickChanged("port_policy", "requirements", "secure_time");
  return {
    ...pickChanged(
      "docker_compose_file",
      "allowed_envs",
      "public_logs",
      "public_sysinfo",
      "public_tcbinfo",
    ),
    ...(Object.keys(compose).length === 0 ? {} : { compose }),
  };
}

async function encryptEnvironment(context: Context, app: App, member: string): Promise<string> {
  const key = await awaitEnvironmentKey(context, app);
  const variables = Object.entries(await readEnvironment(context.dir, member));
  return await encryptEnvVars(
    variables.map(([name, value]) => ({ key: name, value })),
    key,
  );
}

const signedKeySchema = z.object({ public_key: hexSchema(32), signature: hexSchema(65) });

/** The environment holds API keys, so it is encrypted only to a key that the KMS's root has signed. */
async function fetchEnvironmentKey(
  context: Context,
  { contract, kmsRoot }: App,
  attempts?: number,
) {
  const { api } = context;
  const slug = encodeURIComponent(await fetchKmsSlug(context, attempts));
  const request = {
    action: "fetch the key for the environment",
    path: `/kms/${slug}/pubkey/${contract.slice(2)}`,
  };
  const { public_key: key, signature } = await api.query(request, signedKeySchema, attempts);
  const signer = verifyEnvEncryptPublicKeyLegacy(
    Hex.toBytes(key),
    Hex.toBytes(signature),
    contract,
  );
  if (signer !== null && rootKeyToAddress(toLowerHex(signer)) === kmsRoot) return key;
  throw new HopelessError(
    `Phala Cloud's key for the environment is not signed by the KMS root ${kmsRoot}, so the environment was not sent`,
  );
}

/** The KMS has its own view of the chain. Until it sees the app, the error is transient, or has no code. */
async function awaitEnvironmentKey(context: Context, app: App): Promise<string> {
  let key = "";
  await waitUntilSolved(
    "Phala Cloud's KMS",
    async () => {
      try {
        key = await fetchEnvironmentKey(context, app);
        return null;
      } catch (error) {
        if (!(error instanceof PhalaError)) throw error;
        const isUnknownApp =
          error.code === undefined && (error.status === 400 || error.status === 404);
        if (isUnknownApp || isTransient(error)) return error.message;
        throw new HopelessError(error.message, { cause: error });
      }
    },
    kmsLagMsMax,
  );
  return key;
}
