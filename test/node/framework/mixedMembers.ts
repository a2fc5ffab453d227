/** Three members without consensus, each with its own version of the service `hall`. Every entry is committed at once. */
import { expect } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import {
  createHandlers,
  readResult,
  toCallCommand,
  toRequest,
} from "../../../node/src/framework/command.ts";
import type { Command } from "../../../node/src/framework/commandTypes.ts";
import { createFormatCheck, type OtherMember } from "../../../node/src/framework/formatCheck.ts";
import { describeFormats } from "../../../node/src/framework/formats.ts";
import { declareProtection } from "../../../node/src/framework/protection.ts";
import { executeQuery, type LocalStore } from "../../../node/src/framework/query.ts";
import { type AnyService, service, table, type z } from "../../../node/src/framework/service.ts";
import type { FieldOptions } from "../../../node/src/framework/tables.ts";
import { listMisplaced } from "../../../node/src/framework/versions.ts";
import {
  encodeRaiseVersion,
  newestVersion,
} from "../../../node/src/stateMachine/clusterVersion.ts";
import { createLookup } from "../../../node/src/stateMachine/etcd/rights.ts";
import {
  listCallKeys,
  runQueuedService,
} from "../../../node/src/stateMachine/private/queuedCalls.ts";
import type { RequestOrBytes } from "../../../node/src/stateMachine/request.ts";
import {
  type CommandEntry,
  createStateMachine,
} from "../../../node/src/stateMachine/stateMachine.ts";
import { loneHost } from "../../support/loneStore.ts";
import { storeOptions } from "../../support/storeCommands.ts";

/** @param row has the field `guest` */
export function createHall(row: z.ZodType, options: FieldOptions = {}): AnyService {
  return service("hall", { seats: table(row, options) })
    .query("GET /seats", ({ seats }) => Object.fromEntries(seats.entries()))
    .command("PUT /seats/:id", { body: row }, (c) => c.seats.set(c.params.id, c.body))
    .command("DELETE /seats/:id", (c) => void c.seats.delete(c.params.id))
    .command("POST /seats/:id/rename", (c) => {
      const seat = c.seats.get(c.params.id) ?? c.refuse(404, "seat.unknown");
      c.seats.set(c.params.id, { ...seat, guest: "renamed" });
    });
}

const comparisons = new WeakMap<AnyService, Map<AnyService, Omit<OtherMember, "name">>>();

function compare(own: AnyService, other: AnyService): Omit<OtherMember, "name"> {
  return comparisons.getOrInsert(own, new Map()).getOrInsertComputed(other, () => {
    const formats = describeFormats([other]);
    return { formats, check: createFormatCheck(describeFormats([own]), formats) };
  });
}

const origin = { caller: null, idempotencyKey: null };
export type MixedMembers = ReturnType<typeof createMixedMembers>;

export function createMixedMembers(first: AnyService, clusterVersion = newestVersion) {
  const log: CommandEntry[] = [];
  const state = { term: 1, leader: 0, quotaBytes: Number.POSITIVE_INFINITY };

  function boot(version: AnyService) {
    const listOtherMembers = () =>
      members.flatMap((other, index) =>
        other.version === version
          ? []
          : { name: `node${index + 1}`, ...compare(version, other.version) },
      );
    const machine = createStateMachine({
      ...storeOptions,
      quotaBytes: state.quotaBytes,
      handlers: createHandlers([version], { ...loneHost, listOtherMembers }),
      protection: declareProtection([version]),
      queuesCalls: true,
      readCursorSecret: () => Buffer.from("shared by the members"),
    });
    for (const entry of log) machine.apply(entry);
    return { version, machine };
  }

  const members = [first, first, first].map(boot);
  const getMember = (index = state.leader) => members[index] as ReturnType<typeof boot>;

  /** @param isLost the leader executes the request, but loses its office before the entry is committed */
  function commit(request: RequestOrBytes, isLost = false) {
    const position = { index: log.length + 1, term: term(state.term), timeMs: 0 };
    const { payload } = getMember().machine.propose(request, position);
    if (isLost) state.term += 1;
    if (payload === null || isLost) return null;
    const entry = { ...position, payload: payload.slice() };
    log.push(entry);
    return members.map(({ machine }) => machine.apply(entry))[state.leader] ?? null;
  }

  function read(index?: number) {
    const { machine } = getMember(index);
    const [store, at] = [machine.store(), machine.committed()];
    return { store, at, lookup: createLookup(store, at.system) };
  }

  /** @returns the responses of the queued calls that could run */
  const runQueued = () =>
    listCallKeys(read().store.system, "hall", read().at.system).flatMap((command) => {
      const outcome = commit({ ...origin, service: runQueuedService, command });
      const ran = outcome?.kind === "applied" ? outcome.ranCall?.outcome : undefined;
      return ran === undefined ? [] : [ran.kind === "applied" ? ran.result : "500"];
    });

  const send = (command: Command, isLost = false) =>
    commit(toRequest(first, command, origin), isLost);
  const listStates = () => listMisplaced(getMember().version, read()).map((each) => each.state);
  /** @returns false if there is nothing to move, or the move has to wait */
  const moveOnce = (isLost = false) => listStates().length > 0 && send(["move"], isLost) !== null;

  /** A new leader brings the record of protection up to date, unless a command comes first. */
  function elect(index: number, records = true): void {
    [state.leader, state.term] = [index, state.term + 1];
    if (records) commit(encodeRaiseVersion(clusterVersion));
  }

  function restart(index: number, version: AnyService): void {
    members[index] = boot(version);
    if (index === state.leader) elect(index);
  }

  elect(0);
  return {
    state,
    log,
    read,
    commit,
    getMember,
    elect,
    restart,
    runQueued,
    listStates,
    moveOnce,
    rollOut(version: AnyService): void {
      for (const index of [2, 1, 0]) restart(index, version);
    },
    finishMove(): void {
      while (moveOnce());
    },
    /** The status is 202 for a call that stays in its queue. */
    call(route: string, id: string, body?: unknown) {
      const outcome = send(toCallCommand(route, { params: { id }, query: null, body }));
      const isQueued = outcome?.kind === "applied" && outcome.queuedAs !== undefined;
      const direct = outcome?.kind === "applied" ? outcome.result : "500";
      const { status, body: text } = readResult(isQueued ? (runQueued().at(-1) ?? "202") : direct);
      return { ...JSON.parse(text || "{}"), status };
    },
    /** @returns the rows at that member, or the code of its refusal */
    list: (index?: number, query: unknown = null) =>
      listSeats(getMember(index).version, read(index), query),
  };
}

function listSeats(
  version: AnyService,
  view: Pick<LocalStore, "store" | "at" | "lookup">,
  query: unknown,
): Record<string, Record<string, unknown>> | string {
  const seen = { term: 1, index: 0, consistency: "local", ageMs: 0 } as const;
  const local = { ...view, seen, nowMs: 0, chain: loneHost.cluster };
  const call = version.calls.find(({ kind }) => kind === "query") ?? expect.unreachable();
  const request = { params: {}, query, caller: null };
  const { status, value } = executeQuery(version, call, request, local);
  return status === 200 ? Object(value) : JSON.parse(String(value)).code;
}
