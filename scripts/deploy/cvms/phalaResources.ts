/** Reads what Phala Cloud offers to an account: its machines, its prices and the account's limits. All of it is free. */
import { z } from "zod";
import type { Deployment } from "../../deploymentState/deployment.ts";
import { chooseMachineSize, choosePhalaInstanceType } from "../../deploymentState/machineSize.ts";
import { hexSchema, type PhalaApi } from "./phalaApi.ts";
import type { CvmReader } from "./phalaCvms.ts";
import type { Cvm, CvmDescription, Machine } from "./provider.ts";

type Context = Pick<Deployment, "chainId" | "kms" | "values" | "furtherServices"> & {
  readonly api: PhalaApi;
};

/** By the images' hashes. `listMachines` records them. */
export type ImageSlugs = { readonly imageSlugs: Map<string, string> };

const hoursPerMonth = 730;

const idSchema = z.union([z.string(), z.number()]);
/** A teepod is a VMM. `node` is the name of its machine, and only that name places a CVM. */
const teepodSchema = z.object({
  teepod_id: idSchema,
  name: z.string().nullish(),
  node: z.string(),
  region_identifier: z.string().nullish(),
  device_id: hexSchema(32).nullable().catch(null),
  remaining_vcpu: z.number(),
  remaining_memory: z.number(),
  remaining_cvm_slots: z.number(),
  images: z.array(
    z.object({
      name: z.string(),
      slug: z.string().nullish(),
      is_dev: z.boolean(),
      enabled: z.boolean().nullish(),
      supports_cpu: z.boolean().nullish(),
      version: z.array(z.number()).nullable().catch(null),
      os_image_hash: hexSchema(32).nullable().catch(null),
    }),
  ),
});
const resourcesSchema = z.object({
  nodes: z.array(teepodSchema),
  kms_nodes: z.array(
    z.object({
      id: idSchema,
      chain_id: z.number().nullish(),
      kms_contract_id: idSchema.nullish(),
      kms_contract_address: hexSchema(20).nullable().catch(null),
    }),
  ),
  node_kms_relations: z.array(
    z.object({
      teepod_id: idSchema,
      kms_id: idSchema,
      supported_os_images: z.array(z.string()).nullish(),
    }),
  ),
  gateway_nodes: z.array(
    z.object({
      teepod_id: idSchema.nullish(),
      kms_contract_id: idSchema.nullish(),
      domain_suffix: z.string().nullish(),
      enabled: z.boolean().nullish(),
    }),
  ),
});

/** Only the machines that can use the deployment's KMS are listed. */
export async function listMachines(
  context: Context & Pick<CvmReader, "machineNames"> & ImageSlugs,
): Promise<readonly Machine[]> {
  const { api, chainId, kms } = context;
  const resources = await api.query(
    { action: "list its machines", path: "/teepods/cvm-create-resources" },
    resourcesSchema,
  );
  for (const { name, node } of resources.nodes) context.machineNames.set(name ?? node, node);
  const servers = resources.kms_nodes.filter(
    (server) => server.chain_id === chainId && server.kms_contract_address === kms,
  );
  const gateways = resources.gateway_nodes.flatMap(
    ({ domain_suffix: domain, enabled, teepod_id, kms_contract_id }) =>
      domain &&
      enabled !== false &&
      servers.some((server) => server.kms_contract_id === kms_contract_id)
        ? [{ teepod_id, domain: domain.replace(/^\./, "") }]
        : [],
  );
  const [anyGateway] = gateways;
  if (anyGateway === undefined) {
    const missing = servers.length === 0 ? "no KMS" : "no gateway for the KMS";
    const remedy = servers.length === 0 ? "check --kms" : "try again later";
    throw new Error(
      `Phala Cloud offers ${missing} with the contract ${kms} on chain ${chainId}: ${remedy}`,
    );
  }
  const type = await fetchInstanceType(context);
  const machines = new Map<string, Machine>();
  for (const teepod of resources.nodes) {
    const relations = resources.node_kms_relations.filter(
      ({ teepod_id, kms_id }) =>
        teepod_id === teepod.teepod_id && servers.some(({ id }) => id === kms_id),
    );
    if (relations.length === 0 || machines.get(teepod.node)?.hasRoom) continue;
    const freePlaces = Math.min(
      teepod.remaining_cvm_slots,
      Math.floor(teepod.remaining_vcpu / type.vcpu),
      Math.floor(teepod.remaining_memory / type.memory_mb),
    );
    for (const { os_image_hash: hash, slug } of teepod.images)
      if (hash && slug) context.imageSlugs.set(hash, slug);
    const ownGateway = gateways.find(({ teepod_id }) => teepod_id === teepod.teepod_id);
    machines.set(teepod.node, {
      name: teepod.node,
      region: teepod.region_identifier ?? null,
      device: teepod.device_id,
      gateway: (ownGateway ?? anyGateway).domain,
      ...(ownGateway === undefined && gateways.length > 1 && { isGatewayGuessed: true }),
      hasRoom: freePlaces > 0,
      freePlaces,
      images: listImages(
        teepod,
        relations.flatMap((relation) => relation.supported_os_images ?? []),
      ),
    });
  }
  return [...machines.values()];
}

/** @param supported the images that the KMS allows, or none if that is not reported */
function listImages(
  { images }: z.infer<typeof teepodSchema>,
  supported: readonly string[],
): Machine["images"] {
  return images
    .filter(
      ({ is_dev, enabled, supports_cpu }) => !is_dev && enabled !== false && supports_cpu !== false,
    )
    .filter(
      ({ name, slug }) =>
        supported.length === 0 || supported.some((one) => one === name || one === slug),
    )
    .map(({ name, os_image_hash: hash, version }) => ({
      name,
      hash,
      version: version?.join(".") ?? null,
    }));
}

const amountSchema = z.union([z.string(), z.number()]).transform(Number);
const instanceTypeSchema = z.object({
  id: z.string(),
  vcpu: z.number(),
  memory_mb: z.number(),
  hourly_rate: amountSchema,
});
const instanceTypesSchema = z.object({
  result: z.array(z.object({ items: z.array(instanceTypeSchema) })),
});

async function fetchInstanceType({ api, ...deployment }: Context) {
  const name = choosePhalaInstanceType(deployment);
  const { result } = await api.query(
    { action: "list its prices", path: "/instance-types" },
    instanceTypesSchema,
  );
  const type = result.flatMap(({ items }) => items).find(({ id }) => id === name);
  if (type === undefined) throw new Error(`Phala Cloud does not offer the instance type ${name}`);
  return type;
}

export async function describeCvm(context: Context): Promise<CvmDescription> {
  const { id, hourly_rate } = await fetchInstanceType(context);
  const monthlyDollars = hourly_rate * hoursPerMonth;
  const text = `${id}, at $${monthlyDollars.toFixed(2)} a month, and ${chooseMachineSize(context.values).disk} GB of disk, which is billed separately`;
  return { text, monthlyDollars };
}

/** A missing or negative limit is no limit. */
const limitSchema = z.number().nonnegative().catch(Number.POSITIVE_INFINITY);
const capacitySchema = z.object({
  capacity: z.object({
    max_instances: limitSchema,
    max_vcpu: limitSchema,
    max_memory: limitSchema,
    max_disk: limitSchema,
  }),
});
const quotaSchema = z
  .object({ limit: z.number().nonnegative(), remaining: z.number() })
  .nullable()
  .catch(null);
const quotasSchema = z.object({
  quotas: z.object({
    vm_slots: quotaSchema,
    vcpu: quotaSchema,
    memory_mb: quotaSchema,
    disk_gb: quotaSchema,
  }),
});
const accountSchema = z.object({
  workspace: z.object({ slug: z.string().nullish() }),
  credits: z
    .object({ balance: amountSchema, granted_balance: amountSchema, is_post_paid: z.boolean() })
    .nullable()
    .catch(null),
});

/** The capacity is the account's total. The quotas show what is left of it, if the API key may read them. */
export async function findLimitProblems(
  context: Context,
  newCvmCount: number,
  ownCvms: readonly Cvm[] = [],
): Promise<readonly string[]> {
  if (newCvmCount === 0) return [];
  const { api, values } = context;
  const action = "show the account's limits";
  const type = await fetchInstanceType(context);
  const { capacity } = await api.query({ action, path: "/teepods/available" }, capacitySchema);
  const { workspace, credits } =
    (await api.tryQuery({ action, path: "/auth/me" }, accountSchema)) ?? {};
  const usage = workspace?.slug
    ? await api.tryQuery(
        { action, path: `/workspaces/${encodeURIComponent(workspace.slug)}/quotas` },
        quotasSchema,
      )
    : null;
  const limits = [
    ["CVMs", 1, capacity.max_instances, usage?.quotas.vm_slots],
    ["processors", type.vcpu, capacity.max_vcpu, usage?.quotas.vcpu],
    ["memory in MB", type.memory_mb, capacity.max_memory, usage?.quotas.memory_mb],
    ["disk space in GB", chooseMachineSize(values).disk, capacity.max_disk, usage?.quotas.disk_gb],
  ] as const;
  const problems = limits.flatMap(([subject, perCvm, total, quota]) => {
    const needed = newCvmCount * perCvm;
    const left = Math.max(0, Math.min(total, quota?.remaining ?? total - ownCvms.length * perCvm));
    if (needed <= left) return [];
    return `your Phala Cloud account's limit on ${subject} leaves ${left}, and the new members need ${needed}: delete unused CVMs, or have the limit raised`;
  });
  if (credits?.is_post_paid === false && credits.balance + credits.granted_balance <= 0)
    problems.push("your Phala Cloud account has no credit, so it cannot create a CVM: top it up");
  return problems;
}
