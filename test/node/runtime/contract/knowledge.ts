/** What members know of a contract, for the tests of protocol.md, section 14. */
import { recoverSigner, signHash } from "../../../../node/src/chain/signed/signatures.ts";
import { memberId } from "../../../../node/src/consensus/state/ids.ts";
import type { Machine } from "../../../../node/src/runtime/attestation.ts";
import type { MachineAdmission } from "../../../../node/src/runtime/contract/admissionCache.ts";
import type { Signer } from "../../../../node/src/runtime/contract/signedJson.ts";
import type { StoredView } from "../../../../node/src/runtime/contract/storedView.ts";
import type { ContractKnowledge } from "../../../../node/src/runtime/contract/witnesses.ts";
import type { DeclaredRecovery } from "../../../../node/src/stateMachine/backup/recovery.ts";
import { createWallet } from "../../../../node/src/tee/own/wallet.ts";
import { createChainView } from "../../../support/chainViews.ts";

export function createMachine(image: number): Machine {
  const composeHash = image.toString(16).padStart(64, "0");
  return { composeHash, deviceId: "de".repeat(32), osImageHash: null };
}

export function createEntry(image: number, isAllowed = true): MachineAdmission {
  return {
    machine: createMachine(image),
    admission: {
      appId: "a9".repeat(20),
      kmsRoot: memberId(`0x${"4b".repeat(20)}`),
      laterKmsRoots: [],
      kmsGeneration: 0,
      composeHashAllowed: isAllowed,
      deviceAllowed: true,
      osImageAllowed: true,
      osImagesRestricted: false,
      tcbUpToDateRequired: false,
    },
  };
}

/** All members run image 1. */
export function createKnowledge(tokens: readonly number[] = [1, 2, 3]): ContractKnowledge {
  const block = { number: 100n, hash: `0x${"b1".repeat(32)}`, timestampMs: 1_000_000 };
  return { view: { ...createChainView({ tokens }), block }, admissions: [createEntry(1)] };
}

export function createStoredView(): StoredView {
  const cluster = { chainId: 31_337, contract: `0x${"c0".repeat(20)}`, contractVersion: 2 };
  return { ...cluster, composeHash: createMachine(1).composeHash, ...createKnowledge() };
}

export function createRecovery(number: number): DeclaredRecovery {
  const word = `0x${"5e".repeat(32)}`;
  const checkpoint = { beginning: word, index: 40, logRoot: word, stateHash: word };
  return {
    number,
    checkpoint,
    revision: 30,
    backupTimeMs: 800_000,
    lostKeys: 0,
    ticketHash: word,
    genesisSize: 3,
    abandonedAnchor: { ...checkpoint, index: 50, blockNumber: 80 },
    lastMandate: 4,
    lastTokenId: 3,
    block: 90,
    timeMs: 900_000,
  };
}

/** @param byte makes up the wallet's key */
export function createSigner(byte: number): Signer {
  const wallet = createWallet(new Uint8Array(32).fill(byte));
  const sign = (digest: Uint8Array) => signHash(wallet, digest);
  return { self: wallet.address, sign, recover: recoverSigner };
}
