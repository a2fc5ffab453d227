/**
 * Checks each response against the model of etcd. The model executes the calls in the order of the log.
 *
 * A write must get the model's response. A read must match the model at the revision in its header. If it is
 * linearizable, that revision is at least the newest that was committed when the call began. Otherwise it is at least
 * the newest from which the same member has answered, even before a restart.
 */
import { isDeepStrictEqual } from "node:util";
import { letterAt } from "../../names.ts";
import { Violation } from "../../oracle/violation.ts";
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
  /** The model's response each time that it was committed. Only calls that write nothing may be repeated. */
  readonly expected: (Result | Refusal)[];
  /** For a call about a lease: whether the lease was missing at some time during the call. */
  mayLackLease: boolean;
  /** For a call about a lease: the earliest time at which the lease could end when the call was committed. */
  leaseEndMs: number;
  isDeclined: boolean;
};

/** The store's documented estimate for a key is 300 bytes and its content. A key on a lease counts twice. */
const bytesPerKey = 300;
/** Room for the cluster's own records, and for ended ones that are not yet forgotten. */
const otherBytesMax = 30_000;

export class Oracle {
  readonly model = new EtcdModel();
  readonly #quotaBytes: number;
  readonly #calls: Call[] = [];
  readonly #open = new Set<Call>();
  /** By site: the newest revision from which its member has answered. */
  readonly #answeredFrom = new Map<number, number>();
  /** By lease: the end that its grant or last renewal promised, counted from when the client sent it. */
  readonly #leaseEndsMs = new Map<number, number>();

  constructor(quotaBytes: number) {
    this.#quotaBytes = quotaBytes;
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

  begin(site: number, request: Request): Call {
    const { model } = this;
    const isLocal = request.kind === "range" && request.serializable === true;
    const call: Call = {
      number: this.#calls.length,
      site,
      request,
      begunMs: nowMs(),
      revisionMin: isLocal ? this.answeredFrom(site) : model.revision,
      compactedMin: isLocal ? 0 : model.compacted,
      expected: [],
      mayLackLease: "lease" in request && !model.leases.has(request.lease ?? 0),
      leaseEndMs: 0,
      isDeclined: false,
    };
    this.#calls.push(call);
    this.#open.add(call);
    note(() => `${describeCall(call)} begins`);
    return call;
  }

  commit({ index, call: number, changesKeys, expiredLease, compactsTo }: Committed): void {
    const { model } = this;
    const before = model.revision;
    const call = number === null ? undefined : this.#calls[number];
    if (call !== undefined) this.#execute(call, changesKeys);
    if (expiredLease !== null) this.#expire(expiredLease);
    if (compactsTo > model.compacted) {
      if (this.#quotaBytes === Number.POSITIVE_INFINITY) {
        throw new Violation("history stays until it is compacted", `entry ${index} compacts it`);
      }
      model.compacted = Math.min(compactsTo, before);
    }
    for (const open of this.#open) {
      const { request } = open;
      open.mayLackLease ||= "lease" in request && !model.leases.has(request.lease ?? 0);
    }
    note(() => `entry ${index} is committed: call ${number}, revision ${model.revision}`);
  }

  end(call: Call, outcome: Outcome): void {
    this.#open.delete(call);
    note(() => `call ${call.number} ends: ${show(outcome)}`);
    if ("unknown" in outcome) return;
    if ("declined" in outcome) {
      call.isDeclined = true;
      if (call.expected.length > 0 && !isRepeatable(call)) throw tookEffect(call);
    } else if (isReadOnly(call.request)) this.#checkRead(call, call.request, outcome);
    else this.#checkWrite(call, outcome);
  }

  #execute(call: Call, changesKeys: boolean): void {
    const { model } = this;
    const { request, expected } = call;
    if (!isRepeatable(call)) {
      if (call.isDeclined) throw tookEffect(call);
      if (expected.length > 0) throw new Violation("a call is executed once", describeCall(call));
    }
    if (!changesKeys && this.#wouldPut(request)) {
      this.#requireFull(call);
      expected.push({ refused: refusals.noSpace });
      return;
    }
    const result = model.execute(request);
    expected.push(result);
    if (!("ttl" in result) || !("lease" in request) || request.lease === undefined) return;
    const formerMs = request.kind === "grant" ? 0 : (this.#leaseEndsMs.get(request.lease) ?? 0);
    const renewedMs =
      request.kind === "time-to-live" ? 0 : call.begunMs + (result.ttl ?? 0) * 1_000;
    call.leaseEndMs = Math.max(formerMs, renewedMs);
    this.#leaseEndsMs.set(request.lease, call.leaseEndMs);
  }

  #wouldPut(request: Request): boolean {
    const { model } = this;
    if (request.kind !== "put" && request.kind !== "txn") return false;
    const { operations } = model.choose(request, model.revision);
    const isRefused = model.findRefusal(operations) !== null;
    return !isRefused && operations.some(({ kind }) => kind === "put");
  }

  #requireFull(call: Call): void {
    const { model } = this;
    const held = model.list({ key: "", range_end: "~" }, model.revision);
    const { request } = call;
    const puts = (request.kind === "txn" ? request.success : []).filter((op) => op.kind === "put");
    let bytes = otherBytesMax;
    for (const { key, value, lease } of [...held, ...puts]) {
      bytes += (bytesPerKey + key.length + value.length) * (lease ? 2 : 1);
    }
    if (bytes > this.#quotaBytes) return;
    const detail = `${describeCall(call)} wrote nothing, with ${held.length} keys in the store`;
    throw new Violation("only a full store refuses a put", detail);
  }

  #expire(lease: number): void {
    const leftMs = (this.#leaseEndsMs.get(lease) ?? 0) - nowMs();
    note(() => `lease ${lease} expires`);
    if (leftMs > 0) {
      throw new Violation("no lease ends early", `lease ${lease} had ${Math.ceil(leftMs)} ms left`);
    }
    this.model.execute({ kind: "revoke", lease });
  }

  #checkWrite(call: Call, outcome: (Result | Refusal) & { remainingSeconds?: number }): void {
    const { remainingSeconds, ...response } = outcome;
    // A member answers by itself that a lease does not exist.
    if (isRepeatable(call) && call.mayLackLease && "ttl" in response && response.ttl === 0) return;
    if (!call.expected.some((expected) => isDeepStrictEqual(expected, response))) {
      const difference = describeDifference(call.expected.at(-1), response);
      throw new Violation("a write gets etcd's response", `${describeCall(call)}: ${difference}`);
    }
    if (remainingSeconds !== undefined && call.expected.length === 1) {
      if (nowMs() + (remainingSeconds + 1) * 1_000 >= call.leaseEndMs) return;
      const detail = `${describeCall(call)}: ${remainingSeconds} s left, expected more`;
      throw new Violation("no lease ends early", detail);
    }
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
