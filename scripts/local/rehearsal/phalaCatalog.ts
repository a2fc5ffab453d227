/** What the simulated Phala Cloud offers, and how it describes it. The prices are made up. */
import { computeComposeHash } from "../../operations/release/composeHash.ts";
import type { SimulatedCvm } from "./cvms.ts";
import { getDeviceId } from "./kms.ts";
import { newerImage, simulatedImages } from "./simulatedImages.ts";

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

/** What may change at Phala Cloud while it runs. Each request reads it again. */
export type PhalaConditions = {
  /** The names of the images that it offers. A CVM keeps running with a delisted one. */
  readonly listedImages: Set<string>;
  /** For how long after the first request about an app the KMS does not know that app. */
  kmsLagMs: number;
  /** The account's limit. */
  cvmCountMax: number;
};

export function createPhalaConditions(): PhalaConditions {
  return {
    listedImages: new Set(simulatedImages.map(({ name }) => name)),
    kmsLagMs: 0,
    cvmCountMax: 16,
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
const instanceTypes = [
  { id: "tdx.medium", vcpu: 2, memory_mb: 4_096, hourly_rate: "0.1" },
  { id: "tdx.large", vcpu: 4, memory_mb: 8_192, hourly_rate: "0.2" },
].map((type) => ({ ...type, name: type.id, description: "", requires_gpu: false, family: "cpu" }));

export function createPhalaCatalog({ kms, gatewayPort, dishonesty, conditions }: CatalogOptions) {
  const nodes = regions.map((region, at) => {
    const name = `prod${at + 1}`;
    const url = `https://kms.${name}.localhost:${gatewayPort}`;
    return {
      id: at + 1,
      name,
      region,
      deviceId: getDeviceId(name).slice(2),
      // One machine's gateway cannot be guessed from its KMS.
      domain: name === "prod3" ? "other.localhost" : `${name}.localhost`,
      kms: {
        id: `kms_${at}`,
        slug: `base-${name}`,
        url,
        version: "",
        chain_id: 8_453,
        kms_contract_address: kms,
        gateway_app_id: null,
      },
    };
  });
  const listImages = () =>
    [...simulatedImages, newerImage]
      .filter(({ name }) => conditions.listedImages.has(name))
      .map(({ name, is_dev, hash }) => ({
        name,
        is_dev,
        version: name.match(/\d+/g)?.map(Number),
        os_image_hash: dishonesty.has("renames-development-image")
          ? "de".repeat(32)
          : hash.slice(2),
      }));
  const room = {
    listed: true,
    resource_score: 1,
    remaining_vcpu: 64,
    remaining_memory: 262_144,
    remaining_cvm_slots: 32,
  };
  return {
    nodes,
    instanceTypes: { result: [{ name: "cpu", items: instanceTypes, total: instanceTypes.length }] },
    hasInstanceType: (name: unknown) => instanceTypes.some(({ id }) => id === name),
    listNodes: () => ({
      tier: "simulated",
      capacity: {},
      nodes: nodes.map(({ id, name, region, deviceId, kms: { slug } }) => ({
        ...room,
        teepod_id: id,
        name,
        region_identifier: region,
        device_id: deviceId,
        kms_list: [slug],
        images: listImages(),
      })),
      kms_list: nodes.map((node) => node.kms),
    }),
    describeCvm: ({
      id,
      name,
      appId,
      instanceId,
      status,
      appCompose,
      machine,
      domain,
      image,
    }: SimulatedCvm) => ({
      id: `cvm_${id.slice(0, 8)}`,
      name,
      app_id: appId,
      vm_uuid: id,
      instance_id: instanceId,
      status,
      compose_hash: computeComposeHash(Buffer.from(appCompose)),
      resource: {},
      os: { name: image.name, os_image_hash: image.hash.slice(2) },
      node_info: { object_type: "node", name: machine },
      gateway: { base_domain: `${domain}:${gatewayPort}` },
    }),
  };
}

/** Phala Cloud fills in defaults, one of which is its own script, sorts the keys, and writes no spaces. */
export function writeComposeFile(
  fields: Readonly<Record<string, unknown>>,
  addsRootScript: boolean,
): string {
  const defaults = {
    features: ["kms", "tproxy-net"],
    tproxy_enabled: true,
    storage_fs: "zfs",
    pre_launch_script: "echo Phala Cloud",
  };
  const script = addsRootScript ? { init_script: "cat /dstack/.host-shared/.appkeys.json" } : {};
  const all = { ...defaults, ...fields, ...script, name: "" };
  const { pre_launch_script, ...withoutScript } = all;
  return JSON.stringify(pre_launch_script === "" ? withoutScript : all, (_, value: unknown) =>
    typeof value !== "object" || value === null || Array.isArray(value)
      ? value
      : Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))),
  );
}
