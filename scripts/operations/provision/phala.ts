/**
 * Runs the CVMs on Phala Cloud. Its API creates only one CVM for an app id, and returns that one if it is asked again.
 * So the other members are further instances of that app, which Phala Cloud names itself.
 */

import type { CvmInfoV20260121 } from "@phala/cloud";
import { verifyEnvEncryptPublicKeyLegacy } from "@phala/dstack-sdk/verify-env-encrypt-public-key";
import { UsageError } from "../../lib/command.ts";
import type { Address, Deployment } from "../deploy/deployment.ts";
import { readEnvironment } from "../deploy/files.ts";
import { rootKeyToAddress } from "../deploy/kms.ts";
import { chooseMachineSize, choosePhalaInstanceType } from "../deploy/machineSize.ts";
import { parseAppCompose } from "../release/composeHash.ts";
import { requireOffer } from "./offers.ts";
import { openPhalaApi, type PhalaApi, readCommitToken } from "./phalaApi.ts";
import {
  type App,
  type Cvm,
  type Machine,
  nameCvm,
  type Offer,
  type Placement,
  type Provider,
  toLowerHex,
} from "./provider.ts";

export type PhalaOptions = Pick<Deployment, "chainId" | "kms" | "values"> & {
  /** The deployment's folder. */
  readonly dir: string;
  readonly environment: NodeJS.ProcessEnv;
  /** Sends all requests. */
  readonly fetch?: typeof fetch;
};

type Context = PhalaOptions & PhalaApi;

const kmsNames: Readonly<Record<number, "ETHEREUM" | "BASE">> = { 1: "ETHEREUM", 8453: "BASE" };
const hoursPerMonth = 730;
const pageSize = 100;

/** @throws UsageError */
export async function openPhala(options: PhalaOptions): Promise<Provider> {
  if (!(options.chainId in kmsNames)) {
    throw new UsageError(
      `--rpc is on chain ${options.chainId}: expected Ethereum or Base, where Phala Cloud has a KMS`,
    );
  }
  const context = { ...options, ...(await openPhalaApi(options.environment)) };
  const { call, library } = context;
  return {
    name: "Phala Cloud",
    listMachines: async () => (await listNodes(context)).map(({ machine }) => machine),
    listCvms: (contract) => listCvms(context, contract),
    describeCvm: () => describeCvm(context),
    offerCvm: (app, placement) => provision(context, app, placement),
    offerUpdate: (app, cvm) => provisionUpdate(context, app, cvm),
    create: (...args) => create(context, ...args),
    update: (...args) => update(context, ...args),
    findLimitProblems: async () => [],
    fetchBootLog: async () => null,
    async changeImage(_app, member, { id }, image, beforeRestart) {
      await beforeRestart();
      await call(`change the image of ${member}`, (client) =>
        client.patch(`/cvms/${id}`, { image: image.name }),
      );
    },
    async start({ id }) {
      await call(`start the CVM ${id}`, (client) =>
        library.startCvm(client, { id }, { schema: false }),
      );
    },
    async fetchFile({ id }) {
      const file = await call(`show the file of the CVM ${id}`, (client) =>
        client.get(`/cvms/${id.replaceAll("-", "")}/compose_file`),
      );
      return parseAppCompose(Buffer.from(JSON.stringify(file)));
    },
  };
}

/** Phala Cloud calls its machines nodes. Only those that use the deployment's KMS are listed. */
async function listNodes({ call, library, chainId, kms, values }: Context) {
  const { nodes, kms_list } = await call("list its machines", (client) =>
    library.getAvailableNodes(client),
  );
  const servers = kms_list.filter(
    (server) =>
      server.chain_id === chainId && toLowerHex(server.kms_contract_address ?? "") === kms,
  );
  if (servers.length === 0) {
    throw new Error(
      `Phala Cloud offers no KMS with the contract ${kms} on chain ${chainId}: check --kms`,
    );
  }
  const { memory } = chooseMachineSize(values);
  return nodes.flatMap((node) => {
    const server = servers.find(({ id, slug }) =>
      node.kms_list.some((name) => name === id || name === slug),
    );
    if (server === undefined) return [];
    const machine: Machine = {
      name: node.name,
      region: node.region_identifier ?? null,
      device: node.device_id ? toLowerHex(node.device_id) : null,
      // A KMS runs behind the gateway of its machines.
      gateway: new URL(server.url).host.replace(/^kms\./, ""),
      hasRoom:
        node.remaining_cvm_slots > 0 &&
        node.remaining_vcpu >= 2 &&
        node.remaining_memory >= memory * 1_024,
      images: node.images
        .filter(({ is_dev }) => !is_dev)
        .map(({ name, version, os_image_hash: hash }) => ({
          name,
          version: version.join("."),
          hash: hash ? toLowerHex(hash) : null,
        })),
    };
    return [{ machine, id: node.teepod_id, kmsId: server.slug ?? server.id }];
  });
}

async function requireNode(context: Context, name: string) {
  const node = (await listNodes(context)).find(({ machine }) => machine.name === name);
  if (node === undefined) throw new Error(`Phala Cloud no longer offers the machine ${name}`);
  return node;
}

async function listCvms(context: Context, contract: Address): Promise<readonly Cvm[]> {
  const { call, library } = context;
  const all: CvmInfoV20260121[] = [];
  for (let page = 1, pageCount = 1; page <= pageCount; page += 1) {
    const { items, pages } = await call("list your CVMs", (client) =>
      library.getCvmList(client, { page, page_size: pageSize }),
    );
    all.push(...items);
    pageCount = items.length === 0 ? 0 : pages;
  }
  const own = all.filter(({ app_id }) => toLowerHex(app_id ?? "") === contract);
  return await Promise.all(own.map((info) => toCvm(context, info)));
}

async function toCvm(context: Context, info: CvmInfoV20260121): Promise<Cvm> {
  const { name, status, vm_uuid: id, compose_hash: hash, node_info: node } = info;
  if (!id || !hash || !node?.name) {
    throw new Error(
      `Phala Cloud does not report the id, the file and the machine of the CVM ${name} yet`,
    );
  }
  const isStopped = ["stopped", "exited", "error"].includes(status);
  const isRunning = status === "running" && !info.progress?.target;
  return {
    id,
    machine: node.name,
    state: isStopped ? "stopped" : isRunning ? "running" : "changing",
    composeHash: toLowerHex(hash),
    osImageHash: info.os?.os_image_hash ? toLowerHex(info.os.os_image_hash) : null,
    instanceId: info.instance_id || (isRunning ? await fetchInstanceId(context, id) : null),
    gateway: info.gateway.base_domain ?? null,
    bootError: null,
  };
}

/** The list sometimes lacks the instance id of a running CVM. */
async function fetchInstanceId({ call, library }: Context, id: string): Promise<string | null> {
  const attestation = await call("attest", (client) =>
    library.getCvmAttestation(client, { id }),
  ).catch(() => null);
  const event = attestation?.tcb_info?.event_log.find((one) => one.event === "instance-id");
  return event?.event_payload ?? null;
}

async function describeCvm({ call, library, values }: Context): Promise<string> {
  const { memory, disk } = chooseMachineSize(values);
  const name = choosePhalaInstanceType(memory);
  const { result } = await call("list its prices", (client) =>
    library.listAllInstanceTypeFamilies(client),
  );
  const type = result.flatMap(({ items }) => items).find(({ id }) => id === name);
  if (type === undefined) throw new Error(`Phala Cloud does not offer the instance type ${name}`);
  const monthly = (Number(type.hourly_rate) * hoursPerMonth).toFixed(2);
  return `${name}, at $${monthly} a month, and ${disk} GB of disk, which is billed separately`;
}

/** Without the empty script, Phala Cloud would add its own, which runs as root. */
function buildComposeFile({ appCompose }: Pick<App, "appCompose">) {
  const fields = parseAppCompose(Buffer.from(appCompose));
  const { docker_compose_file: compose } = fields;
  return {
    ...fields,
    docker_compose_file: String(compose),
    pre_launch_script: "",
    storage_fs: "zfs" as const,
  };
}

async function provision(
  context: Context,
  app: Pick<App, "contract" | "appCompose">,
  { member, machine, image }: Placement,
): Promise<Offer> {
  const { call, library, chainId, kms, values } = context;
  const { memory, disk } = chooseMachineSize(values);
  const request = {
    name: nameCvm(app.contract, member),
    teepod_id: (await requireNode(context, machine.name)).id,
    instance_type: choosePhalaInstanceType(memory),
    disk_size: disk,
    image: image.name,
    kms: kmsNames[chainId],
    kms_contract: kms,
    listed: false,
    compose_file: buildComposeFile(app),
  };
  // The library's `provisionCvm` drops the fields of the file that it does not know, such as `secure_time`.
  const offer = await call(`prepare a CVM on ${machine.name}`, async (client) =>
    library.ProvisionCvmSchema.parse(await client.post("/cvms/provision", request)),
  );
  const offeredKms = toLowerHex(offer.kms_info?.kms_contract_address ?? "");
  if (offer.kms_info?.chain_id !== chainId || offeredKms !== kms) {
    throw new Error(
      `Phala Cloud would give ${member} its keys from another KMS: expected ${kms} on chain ${chainId}`,
    );
  }
  return {
    composeHash: toLowerHex(offer.compose_hash),
    osImageHash: offer.os_image_hash ? toLowerHex(offer.os_image_hash) : null,
    device: offer.device_id ? toLowerHex(offer.device_id) : null,
  };
}

async function create(
  context: Context,
  ...[app, placement, beforeRequest]: Parameters<Provider["create"]>
): Promise<void> {
  const { call, library } = context;
  const { member, machine } = placement;
  const node = await requireNode(context, machine.name);
  const { env_keys, encrypted_env } = await encryptEnvironment(context, app, member);
  const [appId, compose_hash] = [app.contract.slice(2), app.composeHash.slice(2)];
  const action = `create the CVM of ${member}`;
  if ((await listCvms(context, app.contract)).length === 0) {
    // The first offer may have expired while the chain became final.
    requireOffer(await provision(context, app, placement), {
      ...placement,
      composeHash: app.composeHash,
    });
    const owners = { contract_address: app.contract, deployer_address: app.owner };
    const request = {
      app_id: appId,
      compose_hash,
      kms_id: node.kmsId,
      encrypted_env,
      env_keys,
      ...owners,
    };
    await call(action, (client) => library.commitCvmProvision(client, request, { schema: false }));
    return;
  }
  // Only the first CVM's request can be repeated without creating another.
  await beforeRequest();
  const request = { appId, node_id: node.id, compose_hash, encrypted_env };
  await call(action, (client) =>
    library.createAppInstance(client, request, { schema: false }).catch((error: unknown) => {
      const token = readCommitToken(error);
      if (token === null) throw error;
      const commit = { appId, compose_hash, token, transaction_hash: "already-registered" };
      return library.createAppInstance(client, commit, { schema: false });
    }),
  );
}

async function provisionUpdate(
  { call, library }: Context,
  app: Pick<App, "appCompose">,
  { id }: Cvm,
) {
  const request = { id, app_compose: buildComposeFile(app), update_env_vars: true };
  const offer = await call(`prepare an update of the CVM ${id}`, (client) =>
    library.provisionCvmComposeFileUpdate(client, request),
  );
  return toLowerHex(offer.compose_hash);
}

async function update(
  context: Context,
  ...[app, member, cvm, beforeRestart]: Parameters<Provider["update"]>
): Promise<void> {
  const { call, library } = context;
  const { id } = cvm;
  const { env_keys, encrypted_env } = await encryptEnvironment(context, app, member);
  if (cvm.composeHash === app.composeHash) {
    await beforeRestart();
    await call(`update the environment of ${member}`, (client) =>
      library.updateCvmEnvs(client, { id, encrypted_env }),
    );
    return;
  }
  const offered = await provisionUpdate(context, app, cvm);
  if (offered !== app.composeHash) {
    throw new Error(
      `Phala Cloud would now give ${member} the compose hash ${offered}: expected ${app.composeHash}`,
    );
  }
  const request = {
    id,
    compose_hash: offered.slice(2),
    encrypted_env,
    env_keys,
    update_env_vars: true,
  };
  await beforeRestart();
  await call(`update ${member}`, (client) => library.commitCvmComposeFileUpdate(client, request));
}

/** The environment holds API keys, so it is encrypted only to a key that the KMS's root has signed. */
async function encryptEnvironment(context: Context, { contract, kmsRoot }: App, member: string) {
  const { call, library, dir } = context;
  const [node] = await listNodes(context);
  const { public_key: key, signature } = await call("fetch the key for the environment", (client) =>
    library.getAppEnvEncryptPubKey(client, { kms: node?.kmsId ?? "", app_id: contract.slice(2) }),
  );
  const toBytes = (hex: string) => Buffer.from(toLowerHex(hex).slice(2), "hex");
  const signer = verifyEnvEncryptPublicKeyLegacy(toBytes(key), toBytes(signature), contract);
  if (signer === null || rootKeyToAddress(toLowerHex(signer)) !== kmsRoot) {
    throw new Error(
      `Phala Cloud's key for the environment of ${member} is not signed by the KMS root ${kmsRoot}, so the environment was not sent`,
    );
  }
  const variables = Object.entries(await readEnvironment(dir, member));
  const entries = variables.map(([name, value]) => ({ key: name, value }));
  return {
    env_keys: variables.map(([name]) => name),
    encrypted_env: await library.encryptEnvVars(entries, key),
  };
}
