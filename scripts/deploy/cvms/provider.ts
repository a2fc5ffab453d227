/** What `deploy` needs from whoever runs the CVMs. Nothing that a provider reports is trusted. */
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";

export type Image = { readonly name: string; readonly hash: Bytes32 };

export type Machine = {
  readonly name: string;
  readonly region: string | null;
  /** null if only a quote can show it. */
  readonly device: Bytes32 | null;
  /** The gateway's domain, with `:PORT` unless that is 443. A CVM's own report overrules it. */
  readonly gateway: string;
  /** Present if the provider names no gateway for this machine, so that `gateway` is another machine's. */
  readonly isGatewayGuessed?: true;
  readonly hasRoom: boolean;
  /** For how many more CVMs, if the provider reports that. */
  readonly freePlaces?: number;
  /** The production images. The hash and the version, such as 0.6.5, are null if the provider does not report them. */
  readonly images: readonly {
    readonly name: string;
    readonly hash: Bytes32 | null;
    readonly version: string | null;
  }[];
};

export type Cvm = {
  readonly id: string;
  /** From `nameCvm`, if the provider reports it. */
  readonly name?: string;
  readonly machine: string;
  /** Its machine's device, if the provider reports that with the CVM. */
  readonly device?: Bytes32;
  /**
   * It is "changing" only while the provider reports an operation. If it is "unreachable", its host is dead, or its guest
   * has not started yet.
   */
  readonly state: "running" | "stopped" | "changing" | "unreachable";
  /** The provider's own word for its state. */
  readonly status: string;
  /** The hash of the file that it boots next. */
  readonly composeHash: Bytes32;
  /** The hash of the image that it boots next, or null if the provider does not report it. */
  readonly osImageHash: Bytes32 | null;
  /** null until it has booted once. */
  readonly instanceId: string | null;
  readonly gateway: string | null;
  /** The last error of its last boot. It stays until the next start, even if the guest has booted on and works. */
  readonly bootError: string | null;
  /** In GiB, if the provider reports it. */
  readonly size?: { readonly memory: number; readonly disk: number };
};

/** One cluster, as its provider sees it. */
export type App = {
  readonly contract: Address;
  readonly owner: Address;
  /** The address of the KMS's root key. */
  readonly kmsRoot: Address;
  /** The text of the release's app-compose.json, before a provider has rewritten it. */
  readonly appCompose: string;
  /** The hash that the contract allows. */
  readonly composeHash: Bytes32;
  /** The allowed hashes of earlier files with which a new CVM would still boot. */
  readonly bootableHashes?: readonly Bytes32[];
};

export type Placement = {
  readonly member: string;
  readonly machine: Machine;
  readonly image: Image;
};

/** A CVM that is about to boot: with the image of that name, or with the image that the CVM has. */
export type Boot = { readonly machine: string; readonly image: string | Cvm };

/** What a CVM would measure. null stands for something that the provider cannot tell beforehand. */
export type Offer = {
  readonly composeHash: Bytes32;
  readonly osImageHash: Bytes32 | null;
  readonly device: Bytes32 | null;
};

/** The methods that change a CVM read the member's environment file from the deployment's folder. */
export type Provider = {
  readonly name: string;
  listMachines(): Promise<readonly Machine[]>;
  listCvms(contract: Address): Promise<readonly Cvm[]>;
  /** The size and the price of one CVM, for the plan. */
  describeCvm(): Promise<CvmDescription>;
  /**
   * Why the account cannot have this many more CVMs, in one sentence for each limit. Costs nothing.
   * @param ownCvms count against the limits even if the provider does not report the account's usage
   */
  findLimitProblems(newCvmCount: number, ownCvms?: readonly Cvm[]): Promise<readonly string[]>;
  /** Creates nothing, and costs nothing. */
  offerCvm(app: Pick<App, "contract" | "appCompose">, placement: Placement): Promise<Offer>;
  /** The compose hash that `update` would give the CVM. Changes nothing. */
  offerUpdate(app: Pick<App, "appCompose">, cvm: Cvm): Promise<Bytes32>;
  /**
   * Asks once for each key to which these CVMs' environments would be encrypted. Changes nothing.
   * @returns promises that reject if there is no such key, and with a HopelessError if waiting would not help
   */
  checkKeys(app: App, boots: readonly Boot[]): readonly Promise<unknown>[];
  /**
   * Creates a CVM with the placement's image, and starts it.
   * @param beforeRequest called just before the request that creates it
   */
  create(app: App, placement: Placement, beforeRequest: () => Promise<void>): Promise<void>;
  /**
   * Gives a CVM the file and the environment. It restarts, now or soon, but a stopped one may stay stopped.
   * @param beforeRestart called just before the request that restarts it
   */
  update(app: App, member: string, cvm: Cvm, beforeRestart: () => Promise<void>): Promise<void>;
  /**
   * Gives a CVM another image. It keeps its disk, and restarts as in `update`.
   * @param beforeRestart called just before the request that restarts it
   */
  changeImage(
    app: App,
    member: string,
    cvm: Cvm,
    image: Image,
    beforeRestart: () => Promise<void>,
  ): Promise<void>;
  start(cvm: Cvm): Promise<void>;
  /** The end of what the CVM printed while it booted, or null if the provider has no such log. */
  fetchBootLog(cvm: Cvm): Promise<string | null>;
  /** The fields of the app-compose.json that the CVM boots next. */
  fetchFile(cvm: Cvm): Promise<Readonly<Record<string, unknown>>>;
};

/** `monthlyDollars` is null on the operator's own hosts. */
export type CvmDescription = { readonly text: string; readonly monthlyDollars: number | null };

/** Unique among the CVMs of all clusters in an account. */
export function nameCvm(contract: Address, member: string): string {
  return `cluster-${contract.slice(2, 10)}-${member}`;
}

/** Providers write hex with or without 0x, in either case. */
export function toLowerHex(text: string): `0x${string}` {
  return `0x${text.replace(/^0x/i, "").toLowerCase()}`;
}
