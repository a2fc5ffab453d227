/** All that the bed knows besides the chain and the folder: the cloud's conditions, its CVMs, and what has happened. */

import { createHash, randomUUID } from "node:crypto";
import type { KeyProof } from "../../../../node/src/runtime/attestation.ts";
import type { OsMismatch } from "../../../../node/src/runtime/report/osMismatch.ts";
import { formatKeyPurpose, proveKey } from "../../../../node/src/tee/keyProof.ts";
import { createWallet } from "../../../../node/src/tee/own/wallet.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import type { CvmSettings, Cvms, SimulatedCvm } from "../../../../scripts/local/rehearsal/cvms.ts";
import {
  createPhalaConditions,
  type Dishonesty,
  type PhalaConditions,
} from "../../../../scripts/local/rehearsal/phalaCatalog.ts";
import { deriveKey, signatureChain } from "../../../../simulator/src/keys/derived.ts";
import { developmentKms, issueAppKeys } from "../../../../simulator/src/keys/kms.ts";
import type { Transaction } from "./chain.ts";
import type { BadRelease } from "./defects.ts";

export type ModelCvm = SimulatedCvm & {
  /** Its disk determines all of these. */
  readonly identity: {
    readonly instanceId: string;
    readonly wallet: Address;
    readonly key: Uint8Array;
    readonly proof: KeyProof;
    readonly kmsRoot: string;
  };
  /** Present if another holder runs it: see holders.ts. */
  readonly tokenId?: bigint;
  /** null while no node runs in it. */
  node: ModelNode | null;
};

type ModelNode = {
  readonly url: string;
  readonly bootKey: string;
  readonly environment: Readonly<Record<string, string>>;
  /**
   * A node is locked out once the contract no longer allows its file, image or device. A silent one hangs or has crashed,
   * and a failed one reports that it cannot start.
   */
  readonly standing: "booted" | "joined" | "lockedOut" | "silent" | "failed";
  /** Since its CVM has booted. */
  readonly crashCount: number;
};

export type World = {
  readonly conditions: PhalaConditions;
  readonly dishonesty: Set<Dishonesty>;
  /** Those that the cloud lists, and those of other holders. */
  readonly cvms: ModelCvm[];
  /** The names of all CVMs that were ever created. */
  readonly created: string[];
  /** Those that commands have sent. */
  readonly transactions: Transaction[];
  /** The number of the last recovery whose backup was restored. */
  restoredRecovery: number;
  /** How often a restart or a change of the contract has cost a serving cluster its quorum. */
  outageCount: number;
  hasFirstKey: boolean;
  /** null while no defect shows. */
  badRelease: BadRelease | null;
  /** The members that commands cannot reach, although they reach each other. */
  readonly hiddenMembers: Set<string>;
  /** By boot key, the versions of nodes that do not run this release. */
  readonly oldVersions: Map<string, string>;
  /** The apps on another OS that all members report. */
  readonly osMismatches: OsMismatch[];
};

export function createWorld(machineCount: number): World {
  return {
    conditions: createPhalaConditions(machineCount),
    dishonesty: new Set(),
    cvms: [],
    created: [],
    transactions: [],
    restoredRecovery: 0,
    outageCount: 0,
    hasFirstKey: false,
    badRelease: null,
    hiddenMembers: new Set(),
    oldVersions: new Map(),
    osMismatches: [],
  };
}

export function copyWorld({ cvms, ...rest }: World): World {
  return { ...structuredClone(rest), cvms: cvms.map((cvm) => ({ ...cvm })) };
}

/** The world's CVMs, as the simulated Phala Cloud needs them. */
export function toCvms({ cvms, created }: World): Cvms {
  return {
    get all() {
      return cvms.filter(({ tokenId }) => tokenId === undefined);
    },
    readRootEpoch: async () => 0,
    async create(settings) {
      const cvm = createCvm(settings, created.push(settings.name));
      cvms.push(cvm);
      return cvm;
    },
    async lose({ id }) {
      const at = cvms.findIndex((cvm) => cvm.id === id);
      if (at >= 0) cvms.splice(at, 1);
    },
  };
}

export function createCvm(settings: CvmSettings, number: number): ModelCvm {
  return {
    ...settings,
    id: randomUUID(),
    identity: deriveIdentity(settings.appId, number),
    node: null,
    status: "stopped",
    instanceId: null,
    bootError: "",
    bootCount: 0,
    start() {
      this.status = "starting";
      this.bootError = "";
      this.bootCount += 1;
      this.node = null;
    },
    stop() {
      this.status = "stopped";
      this.node = null;
    },
  };
}

function deriveIdentity(appId: string, number: number): ModelCvm["identity"] {
  const instanceId = createHash("sha1").update(`${appId} ${number}`).digest("hex");
  const appKeys = issueAppKeys(developmentKms("dstack-cluster"), Buffer.from(appId, "hex"));
  const { secret: key, publicKey } = deriveKey(appKeys, instanceId, "secp256k1");
  const purpose = formatKeyPurpose(instanceId);
  const response = { key, signatureChain: signatureChain(appKeys, purpose, publicKey) };
  const wallet = createWallet(key).address as Address;
  return { instanceId, wallet, key, ...proveKey(response, purpose, appId) };
}

/** Such as node1. */
export function getMemberName({ name }: Pick<ModelCvm, "name">): string {
  return name.slice(name.lastIndexOf("-") + 1);
}
