/** Lists, raises and disarms etcd's alarm NOSPACE. */

import { toEtcdId } from "../../runtime/report/etcdId.ts";
import { readAlarmedMembers } from "../../stateMachine/etcd/alarms.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import type { ValueOf } from "../../stateMachine/etcd/message.ts";
import { alarmRequest, alarmResponse } from "../../stateMachine/etcd/schema.ts";
import { type Call, readWithRights } from "./context.ts";
import { executeCommand } from "./method.ts";

type AlarmResponse = Partial<ValueOf<typeof alarmResponse>>;

export async function handleAlarm(
  call: Call,
  request: ValueOf<typeof alarmRequest>,
): Promise<AlarmResponse> {
  const { action, memberID } = request;
  // `etcdctl endpoint health` lists the alarms, whoever runs it.
  await readWithRights(
    call,
    "local",
    (rights) => (action === "GET" ? rights.requireUser() : rights.requireRoot()),
    { awaits: "auth" },
  );
  if (action === "GET") {
    // A partitioned member responds from its own store.
    const members = await listAlarmedMembers(call, "linearizable").catch(() =>
      listAlarmedMembers(call, "local"),
    );
    const alarms = members.map((memberId) => ({ memberID: memberId, alarm: "NOSPACE" as const }));
    return { alarms: request.alarm === "CORRUPT" ? [] : alarms };
  }
  if (action === "ACTIVATE" && request.alarm === "CORRUPT") throw new EtcdError("corruptAlarm");
  if (request.alarm !== "NOSPACE") return {};
  if (action === "DEACTIVATE") {
    const alarmedMembers = await readWithRights(
      call,
      "linearizable",
      (_rights, _store, _revisions, lookup) => readAlarmedMembers(lookup),
    );
    if (!alarmedMembers.includes(memberID)) return {};
  }
  return executeCommand(
    call,
    "etcd/alarm",
    { request: alarmRequest, response: alarmResponse },
    request,
  );
}

/**
 * The members that have the alarm. This member is also listed while its store is full, and that alarm clears without
 * being disarmed.
 */
export async function listAlarmedMembers(
  { service }: Call,
  consistency: "linearizable" | "local",
): Promise<readonly bigint[]> {
  const alarmedMembers = await service.store.read(
    consistency,
    (_store, _revisions, lookup) => readAlarmedMembers(lookup),
    { awaits: "briefly" },
  );
  const selfIfFull = service.store.size().isFull ? [toEtcdId(service.status().node.wallet)] : [];
  return [...new Set([...alarmedMembers, ...selfIfFull])];
}
