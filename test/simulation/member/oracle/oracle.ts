/**
 * Checks each response against the model of etcd. The model executes the calls in the order of the log.
 *
 * A write must get the model's response. A read must match the model at the revision in its header. If it is
 * linearizable, that revision is at least the newest that was committed when the call began. Otherwise it is at least
 * the newest from which the same member has answered, or at which it has acknowledged a write, even before a restart.
 * A keep-alive or time-to-live usually has no entry, so it must match the model at some moment during the call.
 */
import { isDeepStrictEqual } from "node:util";
import { letterAt } from "../../names.ts";
import { Violation } from "../../oracle/violation.ts";
import { cover } from "../coverage.ts";
import {
  isReadOnly,
  type Outcome,
  type Range,
  type Refusal,
  type Request,
  type Result,
  refusals,
  type Txn,
} from "../model/api.ts";
import { EtcdModel } from "../model/etcdModel.ts";
import { note, nowMs } from "../system/scheduler.ts";
import { describeDifference, show } from "./difference.ts";
import type { Committed } from "./witness.ts";

export type Call = {
  readonly number: number;
  readonly site: number;
  readonly request: Request;
  readonly begunMs: number;
  /** The oldest revision from which it may be answered. */
  readonly revisionMin: number;
  /** How far history was certainly compacted when it began. */
  readonly compactedMin: number;
  /** The model's response for each time that the call is committed. */
  readonly expected: (Result | Refusal)[];
  /** An execution that changed nothing does not count: it may be repeated if its response was lost. */
  hasTakenEffect: boolean;
  /** For a keep-alive or time-to-live, which need no entry: each state that its lease had during the call. */
  readonly leaseStates: LeaseState[];
  isDeclined: boolean;
};

/** One grant of a lease's id. */
type Grant = {
  /** The latest end that the grant or a renewal promised, counted from when the client sent it. */
  promisedMs: number;
  /** When its expiry was committed; null until then, or if a client revoked it. */
  expiredMs: number | null;
};

type LeaseState = {
  /** null while the lease does not exist. */
  readonly grant: Grant | null;
  readonly promisedMs: number;
  readonly response: Result | Refusal;
};

/** The store's documented estimate for a key is 300 bytes and its content. A key on a lease counts twice. */
const bytesPerKey = 300;
/** Room for the cluster's own records, and for ended ones that are not yet forgotten. */
const otherBytesMax = 30_000;

/** A value in a file has a salt there, and a hash and a place in memory. */
const saltBytes = 16;
const placeBytes = 24;
/** A leader that was paused may act on what it learned about the disks this long ago. */
const roomAgeMsMax = 10_000;

export type Limits = {
  readonly quotaBytes: number;
  readonly diskQuotaBytes: number;
  readonly listDisks: () => readonly { readonly nearlyFullMs: number; readonly smallMs: number }[];
};

/** Whether the members with room were no majority, at any time from `sinceMs` on. */
export function areDisksFull(disks: ReturnType<Limits["listDisks"]>, sinceMs = nowMs()): boolean {
  const full = disks.filter(({ nearlyFullMs }) => sinceMs - nearlyFullMs < roomAgeMsMax);
  return 2 * full.length >= disks.length;
}

export class Oracle {
  readonly model = new EtcdModel();
  readonly #limits: Limits;
  readonly #calls: Call[] = [];
  readonly #open = new Set<Call>();
  /** By site: the newest revision from which its member has answered. */
  readonly #answeredFrom = new Map<number, number>();
  /** By site: the revision of the newest write that its member has acknowledged. */
  readonly #acknowledged = new Map<number, number>();
  /** By lease: its newest grant. */
  readonly #grants = new Map<number, Grant>();

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  callCount(): number {
    return this.#calls.length;
  }

  answeredFrom(site: number): number {
    return this.#answeredFrom.get(site) ?? 1;
  }

  noteAnswer(site: number, revision: number): void {
    this.#answeredFrom.set(site, Math.max(this.answeredFrom(site), revision));
  }

  #noteAcknowledged(site: number, revision: number): void {
    this.#acknowledged.set(site, Math.max(this.#acknowledged.get(site) ?? 1, revision));
  }

  begin(site: number, request: Request): Call {
    const { model } = this;
    const isLocal = request.kind === "range" && request.serializable === true;
    const call: Call = {
      number: this.#calls.length,
      site,
      request,
      begunMs: nowMs(),
      revisionMin: isLocal
        ? Math.max(this.answeredFrom(site), this.#acknowledged.get(site) ?? 1)
        : model.revision,
      compactedMin: isLocal ? 0 : model.compacted,
      expected: [],
      hasTakenEffect: false,
      leaseStates: [],
      isDeclined: false,
    };
    this.#calls.push(call);
    this.#open.add(call);
    this.#noteLeaseState(call);
    note(() => `${describeCall(call)} begins`);
    return call;
  }

  commit(committed: Committed): void {
    const { index, call: number, expiredLease, compactsTo } = committed;
    const { model } = this;
    const before = model.revision;
    const call = number === null ? undefined : this.#calls[number];
    if (call !== undefined && !isRepeatable(call)) this.#execute(call, committed);
    if (expiredLease !== null) this.#expire(expiredLease);
    if (committed.freesHistory && committed.changesKeys) model.revision += 1;
    if (compactsTo > model.compacted) {
      const { quotaBytes, diskQuotaBytes } = this.#limits;
      if (
        Math.min(quotaBytes, diskQuotaBytes) === Number.POSITIVE_INFINITY &&
        !this.#areDisksSmall()
      ) {
        throw new Violation("history stays until it is compacted", `entry ${index} compacts it`);
      }
      model.compacted = Math.min(compactsTo, before);
    }
    for (const open of this.#open) this.#noteLeaseState(open);
    note(() => `entry ${index} is committed: call ${number}, revision ${model.revision}`);
  }

  end(call: Call, outcome: Outcome): void {
    this.#open.delete(call);
    note(() => `call ${call.number} ends: ${show(outcome)}`);
    if ("unknown" in outcome) return;
    if ("declined" in outcome) {
      call.isDeclined = true;
      if (call.hasTakenEffect) throw tookEffect(call);
    } else if (isReadOnly(call.request)) this.#checkRead(call, call.request, outcome);
    else if (isRepeatable(call)) this.#checkLeaseCall(call, outcome);
    else this.#checkWrite(call, outcome);
  }

  #execute(call: Call, { changesKeys, hasWrites }: Committed): void {
    const { model } = this;
    const { request, expected } = call;
    if (call.isDeclined) throw tookEffect(call);
    if (call.hasTakenEffect) throw new Violation("a call is executed once", describeCall(call));
    const wouldGrant = request.kind === "grant" && !model.leases.has(request.lease);
    if ((!changesKeys && this.#wouldPut(request)) || (!hasWrites && wouldGrant)) {
      this.#requireFull(call);
      expected.push({ refused: refusals.noSpace });
      return;
    }
    const result = model.execute(request);
    expected.push(result);
    call.hasTakenEffect = hasWrites || (request.kind === "compact" && !("refused" in result));
    if (request.kind !== "grant" || "refused" in result) return;
    const promisedMs = call.begunMs + request.ttl * 1_000;
    this.#grants.set(request.lease, { promisedMs, expiredMs: null });
  }

  #noteLeaseState({ request, leaseStates }: Call): void {
    if (request.kind !== "keep-alive" && request.kind !== "time-to-live") return;
    const { model } = this;
    const grant = (model.leases.has(request.lease) && this.#grants.get(request.lease)) || null;
    // A renewal that was answered after this call began may come after it.
    const earlier = leaseStates.find((state) => state.grant === grant);
    const promisedMs = (earlier ?? grant)?.promisedMs ?? 0;
    leaseStates.push({ grant, promisedMs, response: model.execute(request) });
  }

  #wouldPut(request: Request): boolean {
    const { model } = this;
    if (request.kind !== "put" && request.kind !== "txn") return false;
    const { operations } = model.choose(request, model.revision);
    const isRefused = model.findRefusal(operations) !== null;
    return !isRefused && operations.some(({ kind }) => kind === "put");
  }

  /** Whether history may be compacted to keep the disks from filling. An idle leader checks them every five seconds. */
  #areDisksSmall(): boolean {
    const disks = this.#limits.listDisks();
    const small = disks.filter(({ smallMs }) => nowMs() - smallMs < roomAgeMsMax + 5_000);
    return 2 * small.length >= disks.length;
  }

  #requireFull(call: Call): void {
    const { model } = this;
    const held = model.list({ key: "", range_end: "~" }, model.revision);
    const { request } = call;
    const puts = (request.kind === "txn" ? request.success : []).filter((op) => op.kind === "put");
    let [bytes, fileBytes] = [otherBytesMax, 0];
    for (const { key, value, lease } of [...held, ...puts]) {
      bytes += (bytesPerKey + key.length + value.length) * (lease ? 2 : 1);
      if (value === "") continue;
      bytes += saltBytes + placeBytes;
      fileBytes += saltBytes + value.length;
    }
    const isOverDiskQuota = fileBytes > this.#limits.diskQuotaBytes;
    if (isOverDiskQuota) cover("disk quota reached");
    if (areDisksFull(this.#limits.listDisks())) cover("disks nearly full");
    if (
      bytes > this.#limits.quotaBytes ||
      isOverDiskQuota ||
      areDisksFull(this.#limits.listDisks())
    )
      return;
    const detail = `${describeCall(call)} wrote nothing, with ${held.length} keys in the store`;
    throw new Violation("only a full store refuses a put", detail);
  }

  #expire(lease: number): void {
    const grant = this.#grants.get(lease);
    if (grant !== undefined) grant.expiredMs = nowMs();
    const leftMs = (grant?.promisedMs ?? 0) - nowMs();
    note(() => `lease ${lease} expires`);
    if (leftMs > 0) {
      throw new Violation("no lease ends early", `lease ${lease} had ${Math.ceil(leftMs)} ms left`);
    }
    this.model.execute({ kind: "revoke", lease });
  }

  #checkWrite(call: Call, response: Result | Refusal): void {
    if (isDeepStrictEqual(call.expected.at(-1), response)) {
      if ("revision" in response) this.#noteAcknowledged(call.site, response.revision);
      return;
    }
    const difference = describeDifference(call.expected.at(-1), response);
    throw new Violation("a write gets etcd's response", `${describeCall(call)}: ${difference}`);
  }

  /** The response must match a state of the lease during the call. A renewal's promise holds for that grant. */
  #checkLeaseCall(call: Call, outcome: (Result | Refusal) & { remainingSeconds?: number }): void {
    const { remainingSeconds, ...response } = outcome;
    const { request, leaseStates, begunMs } = call;
    const wrong = (invariant: string, detail: string) =>
      new Violation(invariant, `${describeCall(call)}: ${detail}`);
    const hasRevision = ({ response: state }: LeaseState) =>
      "revision" in state && "revision" in response && state.revision === response.revision;
    // A keep-alive's header is filled in after the renewal, when the lease may have been revoked.
    const matching = leaseStates.filter((state) =>
      request.kind === "keep-alive"
        ? isDeepStrictEqual({ ...state.response, revision: 0 }, { ...response, revision: 0 })
        : isDeepStrictEqual(state.response, response),
    );
    if (matching.length === 0 || !leaseStates.some(hasRevision) || "refused" in response) {
      const difference = describeDifference(leaseStates.at(-1)?.response, response);
      throw wrong("a call about a lease gets etcd's response", difference);
    }
    if (!response.ttl) return;
    if (remainingSeconds !== undefined) {
      // The response is rounded down, which costs up to one more second.
      const endMs = nowMs() + (remainingSeconds + 2) * 1_000;
      if (matching.some(({ promisedMs }) => endMs >= promisedMs)) return;
      throw wrong("no lease ends early", `${remainingSeconds} s left, expected more`);
    }
    const promisedMs = begunMs + response.ttl * 1_000;
    const grants = new Set(matching.flatMap(({ grant }) => grant ?? []));
    const [renewed, ...others] = [...grants].filter(
      ({ expiredMs }) => expiredMs === null || expiredMs >= promisedMs,
    );
    if (renewed === undefined) throw wrong("no lease ends early", "it has expired meanwhile");
    // If the id was granted again during the call, it is not known which grant was renewed.
    if (others.length === 0) renewed.promisedMs = Math.max(renewed.promisedMs, promisedMs);
  }

  #checkRead(call: Call, request: Range | Txn, outcome: Result | Refusal): void {
    const { model } = this;
    const operations = request.kind === "txn" ? request.success : [request];
    const wanted = operations.flatMap((each) => (each.kind === "range" && each.revision) || []);
    const wrong = (detail: string, invariant = "a read gets etcd's response") =>
      new Violation(invariant, `${describeCall(call)}: ${detail}`);
    if ("refused" in outcome) {
      const { refused } = outcome;
      if (refused === refusals.compacted && wanted.some((each) => each < model.compacted)) return;
      if (refused === refusals.future && wanted.some((each) => each > call.revisionMin)) return;
      throw wrong(refused, refused === refusals.future ? "no read goes back in time" : undefined);
    }
    const { revision } = outcome;
    if (revision < call.revisionMin) {
      const detail = `revision ${revision}, expected at least ${call.revisionMin}`;
      throw wrong(detail, "no read goes back in time");
    }
    if (revision > model.revision) throw wrong(`revision ${revision} is not committed`);
    if (wanted.some((each) => each < call.compactedMin || each > revision)) {
      throw wrong("expected a refusal of its revision");
    }
    const expected = model.read(request, revision);
    if (!isDeepStrictEqual(expected, outcome)) throw wrong(describeDifference(expected, outcome));
    this.noteAnswer(call.site, revision);
  }
}

function isRepeatable({ request }: Call): boolean {
  return request.kind === "keep-alive" || request.kind === "time-to-live";
}

function tookEffect(call: Call): Violation {
  return new Violation("a declined call has no effect", describeCall(call));
}

function describeCall({ number, site, request }: Call): string {
  return `call ${number} at ${letterAt(site)} ${show(request)}`;
}
