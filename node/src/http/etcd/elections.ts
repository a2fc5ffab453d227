/** Locks and elections share one queue. In an election, places have a value that all may read. */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { keyValueOf, readValues } from "../../stateMachine/etcd/keyValues.ts";
import { create } from "../../stateMachine/etcd/message.ts";
import * as schema from "../../stateMachine/etcd/queueSchema.ts";
import { deleteRangeRequest } from "../../stateMachine/etcd/schema.ts";
import { noBytes } from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import type { Version } from "../../store/version.ts";
import { readWithRights } from "./context.ts";
import { type Method, method } from "./method.ts";
import { deleteRange } from "./methods.ts";
import { deletionOf, putOf, queueOf, takeTurn, whileHeld } from "./queue.ts";

const waiting = (each: Method): Method => ({ ...each, isWaiting: true });

export const electionMethods: Readonly<Record<string, Method>> = {
  "v3lockpb.Lock/Lock": waiting(
    method(schema.lockRequest, schema.lockResponse, async (call, { name, lease }) => {
      const { key } = await takeTurn(call, { name, lease, value: noBytes }, "lockLost");
      return { key };
    }),
  ),
  "v3lockpb.Lock/Unlock": method(
    schema.unlockRequest,
    schema.unlockResponse,
    async (call, { key }) => {
      const { header = null } = await deleteRange(call, create(deleteRangeRequest, { key }));
      return { header };
    },
  ),
  "v3electionpb.Election/Campaign": waiting(
    method(schema.campaignRequest, schema.campaignResponse, async (call, request) => {
      const { key, since, lease } = await takeTurn(call, request, "notElected");
      return { leader: { name: request.name, key, rev: since, lease } };
    }),
  ),
  "v3electionpb.Election/Proclaim": method(
    schema.proclaimRequest,
    schema.proclaimResponse,
    async (call, { leader, value }) => {
      if (leader === null) throw new EtcdError("leaderMissing");
      const place = { ...leader, since: leader.rev };
      if (!(await whileHeld(call, place, putOf(place, value)))) throw new EtcdError("notElected");
      return {};
    },
  ),
  "v3electionpb.Election/Leader": method(
    schema.leaderRequest,
    schema.leaderResponse,
    async (call, { name }) => {
      const first = await readWithRights(call, "linearizable", (rights, { data }, at) => {
        rights.requireRead(queueOf(name));
        let oldest: Version | null = null;
        visitKeys(data, queueOf(name), at.data, (version) => {
          if (version.createRevision < (oldest?.createRevision ?? Infinity)) oldest = version;
          return true;
        });
        return oldest;
      });
      if (first === null) throw new EtcdError("nobodyElected");
      const kv = keyValueOf(first);
      await clientWork.runSteps(readValues([kv]));
      return { kv };
    },
  ),
  "v3electionpb.Election/Resign": method(
    schema.resignRequest,
    schema.resignResponse,
    async (call, { leader }) => {
      if (leader === null) throw new EtcdError("leaderMissing");
      // If it no longer leads, there is nothing to resign. That is no error.
      await whileHeld(call, { ...leader, since: leader.rev }, deletionOf(leader));
      return {};
    },
  ),
};
