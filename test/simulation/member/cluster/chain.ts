/** The chain as a member's runtime uses it, on the model of the contract. Blocks are final, and endpoints are honest. */
import { hash } from "node:crypto";
import { reverted, unreachable } from "../../../../node/src/chain/errors.ts";
import { type Boot, type MemberId, memberId } from "../../../../node/src/consensus/state/ids.ts";
import type { Member } from "../../../../node/src/consensus/state/roster.ts";
import type {
  Chain,
  ChainView,
  MemberRecord,
  WorkloadRole,
} from "../../../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import { type Call, emptyLedger, type Ledger, toContractView } from "../../contract/ledger.ts";
import {
  castVote,
  coldStart,
  handOver,
  signVote,
  submitNoConfidence,
} from "../../contract/mandates.ts";
import { register } from "../../contract/roster.ts";
import { letterOf, memberAt } from "../../names.ts";
import { currentProcess, note, nowMs, outside, post, random } from "../system/scheduler.ts";
import { epochMs } from "../system/timers.ts";

export type SimulatedChain = {
  ledger: Ledger;
  readonly workloads: readonly WorkloadRole[];
  /** No endpoint responds. */
  isDown: boolean;
};

/** @param boots the members' first processes, in the order of their sites. Each member's slot is its site. */
export function createChain(
  boots: readonly Boot[],
  workloads: readonly WorkloadRole[],
): SimulatedChain {
  let ledger = emptyLedger(boots.length, sha256Chain);
  for (const { member, bootKey } of boots) {
    ledger = register({ id: member, bootKey }, sha256Chain)(ledger, epochMs) ?? ledger;
  }
  return { ledger, workloads, isDown: false };
}

export function connectChain(chain: SimulatedChain, sender: MemberId): Chain {
  function send(name: string, call: Call): Promise<void> {
    return callEndpoint(chain, random().integer(20, 400), () => {
      const after = call(chain.ledger, epochMs + nowMs());
      note(
        () => `chain: ${name} by ${letterOf(sender)} ${after === null ? "reverts" : "is mined"}`,
      );
      if (after === null) throw reverted(name, "StaleMandate()");
      chain.ledger = after;
    });
  }

  const notModelled = () =>
    Promise.reject(new Error("the members do not change in this simulation"));
  return {
    chainId: 1,
    contract: memberAt(99),
    read: () => callEndpoint(chain, random().integer(1, 30), () => describeChain(chain)),
    readColdStartPermit: async () => [],
    readExcusedFormerMembers: async () => [],
    publishGrant: async () => undefined,
    canPayForColdStart: () => true,
    refreshBalance: () => undefined,
    submitNoConfidence({ mandate, successorSlot, deadline, signatures: submitted }) {
      const vote = { mandate, successor: memberAt(successorSlot), deadline };
      return send("no confidence", (before, timeMs) => {
        const signatures = submitted.map(({ slot }) => ({
          member: memberAt(slot),
          signature: signVote(memberAt(slot), { ...vote, leader: before.leader }),
        }));
        return submitNoConfidence({ ...vote, signatures })(before, timeMs);
      });
    },
    castVote: (vote) =>
      send("a vote", castVote({ ...vote, voter: sender, successor: memberAt(vote.successorSlot) })),
    handOver: ({ mandate, successorSlot }) =>
      send("a handover", handOver({ sender, mandate, successor: memberAt(successorSlot) })),
    coldStart: (start) => send("a cold start", coldStart({ ...start, sender }, sha256Chain)),
    readRegistrationStatus: notModelled,
    register: notModelled,
    reregister: notModelled,
    announceBoot: notModelled,
    updateEndpoint: notModelled,
    updatePeerEndpoint: notModelled,
    submitRemoval: notModelled,
    admit: notModelled,
    remove: notModelled,
    anchor: notModelled,
    reportEquivocation: notModelled,
  };
}

export function readPendingBlock(chain: SimulatedChain): Promise<{ readonly timestamp: string }> {
  return callEndpoint(chain, 10, () => {
    return { timestamp: `0x${Math.floor((epochMs + nowMs()) / 1_000).toString(16)}` };
  });
}

function callEndpoint<Result>(chain: SimulatedChain, delayMs: number, call: () => Result) {
  const caller = currentProcess();
  return new Promise<Result>((resolve, reject) => {
    post(outside, delayMs, () => {
      try {
        if (chain.isDown) throw unreachable("it is down");
        const result = call();
        post(caller, 1, () => resolve(result));
      } catch (error) {
        post(caller, 1, () => reject(error));
      }
    });
  });
}

function describeChain({ ledger, workloads }: SimulatedChain): ChainView {
  const seconds = Math.floor(nowMs() / 1_000);
  return {
    view: toContractView(ledger, true),
    members: ledger.roster.members.map(describeMember),
    pending: [],
    owner: memberAt(98),
    workloads,
    block: {
      number: BigInt(seconds),
      hash: `0x${seconds}`,
      timestampMs: epochMs + seconds * 1_000,
    },
  };
}

function describeMember({ slot, id, bootKey }: Member): MemberRecord {
  return {
    slot,
    tokenId: BigInt(slot + 1),
    id,
    instanceId: id.slice(2),
    bootKey,
    endpoint: `http://${letterOf(id)}`,
    peerEndpoint: `${letterOf(id)}:1`,
    revoked: false,
    departing: false,
  };
}

/** Replaces an EIP-712 signature: the signer's address, and the hash of the statement. */
export async function sign(signer: MemberId, statement: object): Promise<string> {
  return signer + hashStatement(statement);
}

export async function recoverSigner(
  statement: object,
  signature: string,
): Promise<MemberId | null> {
  return signature.endsWith(hashStatement(statement)) ? memberId(signature.slice(0, 42)) : null;
}

function hashStatement(statement: object): string {
  const text = JSON.stringify(statement, Object.keys(statement).sort());
  return hash("sha384", text, "hex").slice(0, 90);
}
