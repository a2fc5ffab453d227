/** What the simulated Phala Cloud offers, and how it describes it. The prices are made up. */
import { nodeCountMax } from "../../clusterAccess/ports.ts";
import type { CvmSettings } from "./cvms.ts";
import { getDeviceId } from "./kms.ts";
import { allImages, newerImage, simulatedImages } from "./simulatedImages.ts";

/** Ways in which a provider may try to get into a cluster. */
export type Dishonesty =
  /** It adds a script to the file, and reports that file's hash. */
  | "offers-root-script"
  /** It reports the hash of the release's file, and boots one with a script. */
  | "boots-root-script"
  /** It lists a development image under the name of a production image. */
  | "renames-development-image"
  | "offers-development-image"
  | "boots-development-image"
  /** It hands out a key for the environment that the KMS's root has not signed. */
  | "own-environment-key";

/** How a machine that has died is reported. No source says which of these Phala Cloud does. */
type DeadHost = {
  /** The status of its CVMs. None of them can attest, and no operation is in progress. */
  readonly status: "running" | "stopping" | "unknown";
  /** Whether the machine is still listed, as one with room. */
  readonly isOffered: boolean;
};

/** What may change at Phala Cloud while it runs. Each request reads it again. */
export type PhalaConditions = {
  machineCount: number;
  /** The names of the images that it offers. A CVM keeps running with a delisted one. */
  readonly listedImages: Set<string>;
  /** By the machine's name. This changes only the API's responses, so stop the CVMs there too. */
  readonly deadHosts: Map<string, DeadHost>;
  /** The names of the machines that have no room for another CVM. */
  readonly fullMachines: Set<string>;
  /** By a machine's name, the name of its device after a firmware update. */
  readonly updatedDevices: Map<string, string>;
  /** The name of the KMS contract in requests. */
  kmsSlug: string;
  /** For how long after the first request about an app the KMS does not know that app. */
  kmsLagMs: number;
  /** The account's limit. */
  cvmCountMax: number;
  /** Whether the API key may read how much of that limit is used. */
  mayReadUsage: boolean;
  creditDollars: number;
};

const cvmsPerMachine = 4;

/** By default, those of an ordinary account: two machines in one region, and eight CVMs. */
export function createPhalaConditions(machineCount = 2): PhalaConditions {
  return {
    machineCount,
    listedImages: new Set([...simulatedImages, newerImage].map(({ name }) => name)),
    deadHosts: new Map(),
    fullMachines: new Set(),
    updatedDevices: new Map(),
    kmsSlug: "base",
    kmsLagMs: 0,
    cvmCountMax: Math.min(cvmsPerMachine * machineCount, nodeCountMax),
    mayReadUsage: true,
    creditDollars: 100,
  };
}

export type PhalaCatalog = ReturnType<typeof createPhalaCatalog>;

type CatalogOptions = {
  readonly kms: `0x${string}`;
  readonly gatewayPort: number;
  readonly dishonesty: ReadonlySet<Dishonesty>;
  readonly conditions: PhalaConditions;
};

const regions = ["US-WEST", "US-WEST", "EU-CENTRAL", "US-EAST", "EU-CENTRAL", "US-EAST"];
const kms_contract_id = "kc_simulated";

const sizes = ["small", "medium", "large", "xlarge", "2xlarge", "4xlarge", "8xlarge"];

export const instanceTypes = sizes.map((size, at) => ({
  id: `tdx.${size}`,
  name: `TDX, ${size}`,
  vcpu: 2 ** at,
  memory_mb: 2_048 * 2 ** at,
  hourly_rate: (0.05 * 2 ** at).toFixed(6),
  requires_gpu: false,
  family: "cpu",
}));

export function getImageSlug({ name, hash }: CvmSettings["image"]): string {
  return `${name}-${hash.slice(2, 10)}`;
}

export function createPhalaCatalog({ kms, gatewayPort, dishonesty, conditions }: CatalogOptions) {
  const listNodes = () =>
    Array.from({ length: conditions.machineCount }, (_, at) => describeNode(at, conditions));
  const kmsInfo = {
    id: "kms_simulated",
    slug: "kms-base-prod2",
    url: `https://kms.prod2.localhost:${gatewayPort}`,
    kms_type: "base",
    chain_id: 8_453,
    kms_contract_id,
    kms_contract_address: kms,
  };
  const listImages = () => allImages.filter(({ name }) => conditions.listedImages.has(name));
  const listOffered = () =>
    listNodes().filter(({ name }) => conditions.deadHosts.get(name)?.isOffered !== false);
  const describeTeepods = () => ({
    tier: "simulated",
    capacity: {
      max_instances: conditions.cvmCountMax,
      max_vcpu: null,
      max_memory: null,
      max_disk: null,
    },
    nodes: listOffered().map(({ teepod_id, node_id, name, region, deviceId }) => ({
      teepod_id,
      name: `${name}-vmm`,
      node_id,
      node: name,
      listed: true,
      remaining_vcpu: 64,
      remaining_memory: 262_144,
      remaining_cvm_slots: conditions.fullMachines.has(name) ? 0 : 32,
      region_identifier: region,
      device_id: deviceId,
      kms_list: [],
      images: listImages().map(({ name, is_dev, hash }) => ({
        name,
        slug: getImageSlug({ name, hash }),
        is_dev,
        enabled: true,
        version: name.match(/\d+/g)?.map(Number),
        os_image_hash: dishonesty.has("renames-development-image")
          ? "de".repeat(32)
          : hash.slice(2),
      })),
    })),
  });
  return {
    listNodes,
    kmsInfo,
    listImages,
    describeKmsContracts() {
      const items = [
        { id: "kc_central", slug: "phala", contract_address: "phala", chain_id: 0 },
        {
          id: kms_contract_id,
          slug: conditions.kmsSlug,
          contract_address: kms,
          chain_id: kmsInfo.chain_id,
        },
      ];
      return { items, total: items.length, page: 1, page_size: 100, pages: 1 };
    },
    describeAvailable: () => ({ ...describeTeepods(), kms_list: [kmsInfo] }),
    describeResources: () => ({
      ...describeTeepods(),
      kms_nodes: [kmsInfo],
      node_kms_relations: listOffered().map(({ teepod_id }) => ({
        teepod_id,
        kms_id: kmsInfo.id,
        kms_contract_id,
        supported_os_images: [...conditions.listedImages],
      })),
      gateway_nodes: listOffered()
        .filter(({ hasGateway }) => hasGateway)
        .map(({ teepod_id, domain }) => ({
          teepod_id,
          kms_contract_id,
          domain_suffix: `${domain}:${gatewayPort}`,
          enabled: true,
        })),
    }),
    describeAccount: () => ({
      user: { username: "operator", email: "operator@example.com" },
      workspace: { slug: "simulated" },
      credits: {
        balance: conditions.creditDollars.toFixed(6),
        granted_balance: "0",
        is_post_paid: false,
      },
    }),
    describeQuotas(cvmCount: number) {
      const unlimited = { limit: -1, remaining: -1 };
      const vm_slots = {
        limit: conditions.cvmCountMax,
        remaining: conditions.cvmCountMax - cvmCount,
      };
      return { quotas: { vm_slots, vcpu: unlimited, memory_mb: unlimited, disk_gb: unlimited } };
    },
  };
}

export function describeNode(at: number, { updatedDevices }: PhalaConditions) {
  const name = `prod${at + 1}`;
  // One machine uses a gateway that the catalog does not name.
  const hasGateway = name !== "prod3";
  return {
    name,
    region: regions[at % regions.length],
    hasGateway,
    node_id: at + 1,
    teepod_id: at + 21,
    deviceId: getDeviceId(updatedDevices.get(name) ?? name).slice(2),
    domain: hasGateway ? `${name}.localhost` : "other.localhost",
  };
}
