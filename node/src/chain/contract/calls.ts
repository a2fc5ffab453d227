/**
 * The contract's functions that a node calls: NFT registration, votes of no confidence, membership changes and
 * checkpoints.
 */
import * as AbiFunction from "ox/AbiFunction";
import { excusedBoot } from "../../consensus/state/ids.ts";
import type { KeyProof } from "../../runtime/attestation.ts";
import type { Chain } from "../../runtime/ports.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { toContractCheckpoint } from "../signed/checkpointTypedData.ts";
import { packSignatures } from "../signed/signatures.ts";
import type { ContractCall } from "../wallet/transactions.ts";

type Send = (call: ContractCall) => Promise<void>;
type RegistrationCalls = Pick<
  Chain,
  "register" | "reregister" | "announceBoot" | "updateEndpoint" | "updatePeerEndpoint"
>;
type TermCalls = Pick<
  Chain,
  | "submitNoConfidence"
  | "submitRemoval"
  | "castVote"
  | "handOver"
  | "coldStart"
  | "admit"
  | "remove"
>;
type CheckpointCalls = Pick<Chain, "anchor" | "reportEquivocation">;

const functions = {
  register: AbiFunction.fromAbi(membershipAbi, "register"),
  reregister: AbiFunction.fromAbi(membershipAbi, "reregister"),
  announceBoot: AbiFunction.fromAbi(membershipAbi, "announceBoot"),
  update: AbiFunction.fromAbi(membershipAbi, "update"),
  updatePeerEndpoint: AbiFunction.fromAbi(membershipAbi, "updatePeerEndpoint"),
  submitNoConfidence: AbiFunction.fromAbi(membershipAbi, "submitNoConfidence"),
  submitRemoval: AbiFunction.fromAbi(membershipAbi, "submitRemoval"),
  castVote: AbiFunction.fromAbi(membershipAbi, "castVote"),
  handOver: AbiFunction.fromAbi(membershipAbi, "handOver"),
  coldStart: AbiFunction.fromAbi(membershipAbi, "coldStart"),
  coldStartWithPermit: AbiFunction.fromAbi(membershipAbi, "coldStartWithPermit"),
  admit: AbiFunction.fromAbi(membershipAbi, "admit"),
  remove: AbiFunction.fromAbi(membershipAbi, "remove"),
  anchor: AbiFunction.fromAbi(membershipAbi, "anchor"),
  reportEquivocation: AbiFunction.fromAbi(membershipAbi, "reportEquivocation"),
};

export function createContractCalls(
  send: Send,
  keyProof: KeyProof,
): RegistrationCalls & TermCalls & CheckpointCalls {
  return { ...registrationCalls(send, keyProof), ...termCalls(send), ...checkpointCalls(send) };
}

function registrationCalls(send: Send, keyProof: KeyProof): RegistrationCalls {
  return {
    register(tokenId, { instanceId, bootKey, quoteHash, endpoint, peerEndpoint }) {
      const record = {
        instanceId: hex(instanceId),
        bootKey: hex(bootKey),
        quoteHash: hex(quoteHash),
        endpoint,
        peerEndpoint,
      };
      const proof = {
        derivedPublicKey: hex(keyProof.derivedPublicKey),
        appPublicKey: hex(keyProof.appPublicKey),
        appSignature: hex(keyProof.appSignature),
        kmsSignature: hex(keyProof.kmsSignature),
      };
      const data = AbiFunction.encodeData(functions.register, [tokenId, record, proof]);
      return send({ name: "register", data });
    },
    reregister(bootKey, quoteHash) {
      const boot = [hex(bootKey), hex(quoteHash)] as const;
      return send({ name: "reregister", data: AbiFunction.encodeData(functions.reregister, boot) });
    },
    announceBoot(bootKey, quoteHash) {
      const boot = [hex(bootKey), hex(quoteHash)] as const;
      const data = AbiFunction.encodeData(functions.announceBoot, boot);
      return send({ name: "announceBoot", data });
    },
    updateEndpoint(endpoint) {
      const data = AbiFunction.encodeData(functions.update, [endpoint]);
      return send({ name: "update", data });
    },
    updatePeerEndpoint(peerEndpoint) {
      const data = AbiFunction.encodeData(functions.updatePeerEndpoint, [peerEndpoint]);
      return send({ name: "updatePeerEndpoint", data });
    },
  };
}

function termCalls(send: Send): TermCalls {
  return {
    submitNoConfidence({ mandate, successorSlot, deadline, signatures }) {
      const { signerBitmap, blob } = packSignatures(signatures);
      const data = AbiFunction.encodeData(functions.submitNoConfidence, [
        BigInt(mandate),
        successorSlot,
        BigInt(deadline),
        signerBitmap,
        blob,
      ]);
      return send({ name: "submitNoConfidence", data });
    },
    submitRemoval({ mandate, slot, deadline, signatures }) {
      const { signerBitmap, blob } = packSignatures(signatures);
      const data = AbiFunction.encodeData(functions.submitRemoval, [
        BigInt(mandate),
        slot,
        BigInt(deadline),
        signerBitmap,
        blob,
      ]);
      return send({ name: "submitRemoval", data });
    },
    castVote({ mandate, successorSlot, noConfidence }) {
      const vote = [BigInt(mandate), successorSlot, noConfidence] as const;
      return send({ name: "castVote", data: AbiFunction.encodeData(functions.castVote, vote) });
    },
    handOver({ mandate, successorSlot }) {
      const change = [BigInt(mandate), successorSlot] as const;
      return send({ name: "handOver", data: AbiFunction.encodeData(functions.handOver, change) });
    },
    coldStart({ mandate, bootKeys, former }) {
      const start = [BigInt(mandate), bootKeys.map(hex), hex(former)] as const;
      // Older contracts would take the excused key like any other, so it is sent only to a function that they lack.
      const call = bootKeys.includes(excusedBoot)
        ? functions.coldStartWithPermit
        : functions.coldStart;
      return send({ name: "coldStart", data: AbiFunction.encodeData(call, start) });
    },
    admit({ mandate, slot, bootKey }) {
      const change = [BigInt(mandate), slot, hex(bootKey)] as const;
      return send({ name: "admit", data: AbiFunction.encodeData(functions.admit, change) });
    },
    remove({ mandate, slot }) {
      const change = [BigInt(mandate), slot] as const;
      return send({ name: "remove", data: AbiFunction.encodeData(functions.remove, change) });
    },
  };
}

function checkpointCalls(send: Send): CheckpointCalls {
  return {
    anchor({ checkpoint, signatures }) {
      const { signerBitmap, blob } = packSignatures(signatures);
      const certificate = [toContractCheckpoint(checkpoint), signerBitmap, blob] as const;
      return send({
        name: "anchor",
        data: AbiFunction.encodeData(functions.anchor, certificate),
        isDeferrable: true,
      });
    },
    reportEquivocation([a, b]) {
      const data = AbiFunction.encodeData(functions.reportEquivocation, [
        toContractCheckpoint(a.checkpoint),
        hex(a.signature),
        toContractCheckpoint(b.checkpoint),
        hex(b.signature),
      ]);
      return send({ name: "reportEquivocation", data });
    },
  };
}

function hex(text: string): `0x${string}` {
  return text.startsWith("0x") ? (text as `0x${string}`) : `0x${text}`;
}
