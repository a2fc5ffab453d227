/**
 * Members tell each other what they have read about workloads (protocol.md, 14.6).
 *
 * A workload signs in at one member, and needs the others if that one fails during an outage of the chain. And a member
 * that alone cannot read the chain would miss new grants and revocations for its whole grace period.
 *
 * One attested member's word is enough, because any member can issue certificates that all accept. It counts only while
 * this member's own reads fail, and never extends its grace period.
 */
import { z } from "zod";
import type { Boot, BootKey, MemberId } from "../../consensus/state/ids.ts";
import { findGraceStartMs } from "./chainGrace.ts";
import type { ContractStatus } from "./contractStatus.ts";
import type { SharedResult } from "./knownResults.ts";
import { admissionSchema, blockSchema, machineSchema, stringifyWithBigints } from "./signedJson.ts";
import type { WorkloadReads } from "./workloadReads.ts";

export const readsService = "dstack-cluster-reads";

export type MemberReadsOptions = WorkloadReads &
  Pick<ContractStatus, "chainView" | "grants" | "borrowGrants"> & {
    /** The connected boots of the members that are not revoked. */
    readonly listPeers: () => readonly Boot[];
    /** Resolves with null if the member's release lacks the request. */
    readonly request: (to: Boot) => Promise<Uint8Array | null>;
    readonly canReadChain: () => boolean;
    readonly nowMs: () => number;
  };

/** When another member last read the chain, by this member's monotonic clock. */
export type PeerRead = { readonly member: MemberId; readonly readAtMs: number };

export type MemberReads = {
  encodeOwn(): Uint8Array;
  listPeerReads(): readonly PeerRead[];
  /** Call this about once a second. */
  sweep(): Promise<void>;
};

/** A new boot is asked at once. */
const askEveryMs = { reading: 60_000, blind: 5_000, failed: 2_000 } as const;
/** A member whose newest block is this far behind may have stuck endpoints, so its reads only look recent. */
const behindMsMax = 300_000;

const ageSchema = z.number().nonnegative();
const reportSchema = z.object({
  format: z.literal(1),
  viewAgeMs: ageSchema,
  grants: z.object({
    block: blockSchema,
    workloads: z.array(z.object({ user: z.string(), role: z.string() })),
  }),
  machines: toResultsSchema(machineSchema, admissionSchema),
  versions: toResultsSchema(
    z.object({ appId: z.string(), composeHash: z.string() }),
    z.enum(["allowed", "notAllowed", "noContract"]),
  ),
});
type Report = z.output<typeof reportSchema>;
type Peer = { askedMs: number; hasFailed: boolean; read: PeerRead | null };

export function trackMemberReads(options: MemberReadsOptions): MemberReads {
  const { machines, versions, chainView, grants, canReadChain, nowMs } = options;
  const peers = new Map<BootKey, Peer>();

  async function askIfDue(boot: Boot): Promise<void> {
    const never: Peer = { askedMs: Number.NEGATIVE_INFINITY, hasFailed: false, read: null };
    const peer = peers.getOrInsert(boot.bootKey, never);
    const askedMs = nowMs();
    const pauseMs = askEveryMs[canReadChain() ? "reading" : "blind"];
    if (askedMs - peer.askedMs < (peer.hasFailed ? askEveryMs.failed : pauseMs)) return;
    peer.askedMs = askedMs;
    peer.hasFailed = false;
    try {
      const response = await options.request(boot);
      if (response === null) return;
      const report = reportSchema.parse(JSON.parse(Buffer.from(response).toString()));
      peer.read = adopt(report, askedMs)
        ? { member: boot.member, readAtMs: askedMs - report.viewAgeMs }
        : null;
    } catch {
      // The channel has closed, or that member has no view yet.
      peer.hasFailed = true;
    }
  }

  /** @returns false if only the report's subjects were taken, because its member is behind */
  function adopt(report: Report, askedMs: number): boolean {
    if (!canReadChain()) options.borrowGrants(report.grants);
    const behindMs = (grants()?.block.timestampMs ?? 0) - report.grants.block.timestampMs;
    const isCurrent = behindMs <= behindMsMax;
    const select = <Subject, Result>(shared: readonly SharedResult<Subject, Result>[]) =>
      isCurrent ? shared : shared.map((entry) => ({ ...entry, known: null }));
    machines.merge(select(report.machines), askedMs);
    versions.merge(select(report.versions), askedMs);
    return isCurrent;
  }

  return {
    encodeOwn() {
      const latest = chainView();
      const known = grants();
      if (latest === null || known === null) return new Uint8Array();
      const report = {
        format: 1,
        viewAgeMs: nowMs() - findGraceStartMs(latest),
        grants: { block: known.block, workloads: known.workloads },
        machines: machines.list(),
        versions: versions.list(),
      };
      return Buffer.from(stringifyWithBigints(report));
    },
    listPeerReads: () => [...peers.values()].flatMap(({ read }) => read ?? []),
    async sweep() {
      const boots = options.listPeers();
      for (const key of peers.keys())
        if (!boots.some(({ bootKey }) => bootKey === key)) peers.delete(key);
      await Promise.all(boots.map(askIfDue));
    },
  };
}

function toResultsSchema<Subject, Result>(subject: z.ZodType<Subject>, result: z.ZodType<Result>) {
  const known = z.object({ result, ageMs: ageSchema }).nullable();
  return z.array(z.object({ subject, signInAgeMs: ageSchema, known }));
}
