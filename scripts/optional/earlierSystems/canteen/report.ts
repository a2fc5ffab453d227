/** A cluster's containers in Canteen's terms. Canteen has images where a cluster has deployments. */
import { z } from "zod";
import { sealedCapacity } from "../../../../node/src/optional/deployments/sealedCapacity/schema.ts";
import type { Cluster } from "../../deployments/open.ts";
import type { Market } from "../../jobs/worker/market.ts";

type HexText = `0x${string}`;

/** The first two arguments of `CanteenFront.publish`. */
export type Report = {
  readonly images: readonly Readonly<ImageReport>[];
  readonly hosts: readonly {
    readonly wallet: HexText;
    readonly encryptedMemory: HexText;
    /** Positions in `images`. */
    readonly containers: readonly number[];
  }[];
};

type ImageReport = { name: string; requested: number; healthy: number };

export type ReportedDeployment = {
  readonly image: string;
  readonly requested: number;
  readonly replicas: readonly {
    /** During an update this differs from the deployment's image. */
    readonly image: string;
    readonly member: string;
    readonly wanted: boolean;
    readonly state: string;
  }[];
};

/** In these states a replica has ended, or nobody knows whether it still runs. */
const absentStates = ["exited", "lost", "silent"];
const rangeSchema = z.object({ kvs: z.array(z.object({ value: z.base64() })).default([]) });
const memberSchema = z.object({ sealed: sealedCapacity.nullable() });

export async function fetchReport(
  { call }: Pick<Cluster, "call">,
  market: Pick<Market, "call">,
): Promise<Report> {
  const deployments: ReportedDeployment[] = [];
  for (const { name, spec, generation, replicas } of await call("GET /api/v1/deployments")) {
    const versions = replicas.every((replica) => replica.generation === generation)
      ? []
      : await call("GET /api/v1/deployments/:name/versions", { params: { name } });
    const findImage = (wanted: number) =>
      [{ generation, spec }, ...versions].find((version) => version.generation === wanted)?.spec
        .image ?? `an earlier version of ${name}`;
    deployments.push({
      image: spec.image,
      requested: spec.replicas,
      replicas: replicas.map((replica) => ({ ...replica, image: findImage(replica.generation) })),
    });
  }
  const sealedMemory = new Map<string, string>();
  for (const { member, sealed } of await call("GET /api/v1/machines")) {
    if (sealed) sealedMemory.set(member, await fetchSealedMemory(market, member));
  }
  return buildReport(deployments, sealedMemory);
}

/** @param sealedMemory ciphertexts in hex, by the members' wallets */
export function buildReport(
  deployments: readonly ReportedDeployment[],
  sealedMemory: ReadonlyMap<string, string>,
): Report {
  const images: ImageReport[] = [];
  function findOrAddImage(name: string): ImageReport {
    const known = images.find((image) => image.name === name);
    if (known !== undefined) return known;
    const added = { name, requested: 0, healthy: 0 };
    images.push(added);
    return added;
  }

  const containers = new Map([...sealedMemory.keys()].map((wallet) => [wallet, [] as number[]]));
  for (const { image, requested, replicas } of deployments) {
    findOrAddImage(image).requested += requested;
    for (const { image: name, member, wanted, state } of replicas) {
      if (!wanted || absentStates.includes(state)) continue;
      const running = findOrAddImage(name);
      if (state === "healthy") running.healthy += 1;
      containers.set(member, [...(containers.get(member) ?? []), images.indexOf(running)]);
    }
  }
  const hosts = [...containers].map(([wallet, positions]) => ({
    wallet: wallet as HexText,
    encryptedMemory: `0x${sealedMemory.get(wallet) ?? ""}` as const,
    containers: positions,
  }));
  return { images, hosts };
}

/** No route returns the ciphertext, so it is read from the store. */
async function fetchSealedMemory(market: Pick<Market, "call">, member: string): Promise<string> {
  const body = { key: btoa(`dstack-cluster/deployments/members/${member}`) };
  const [row] = rangeSchema.parse(await market.call("POST /v3/kv/range", { body })).kvs;
  if (row === undefined) return "";
  const text = Buffer.from(row.value, "base64").toString("utf8");
  return memberSchema.parse(JSON.parse(text)).sealed?.memoryMb ?? "";
}
