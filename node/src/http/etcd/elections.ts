/**
 * etcd's Lock and Election services. Both use the same kind of queue. In an election, each entry has a value that
 * everybody may read.
 */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import * as schema from "../../stateMachine/etcd/concurrencySchema.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { readValues, toKeyValue } from "../../stateMachine/etcd/keyValues.ts";
import { createHeader } from "../../stateMachine/etcd/schema.ts";
import { noBytes } from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import type { Version } from "../../store/version.ts";
import { readWithRights } from "./context.ts";
import {
  deleteOp,
  enqueueAndWait,
  getQueueInterval,
  putOp,
  transactIfHeld,
  unlock,
} from "./lockQueue.ts";
import { type Method, method } from "./method.ts";

const blockingMethod = (baseMethod: Method): Method => ({ ...baseMethod, isBlocking: true });

export const electionMethods: Readonly<Record<string, Method>> = {
  "v3lockpb.Lock/Lock": blockingMethod(
    method(schema.lockRequest, schema.lockResponse, async (call, { name, lease }) => {
      const { key } = await enqueueAndWait(call, { name, lease, value: noBytes }, "lockLost");
      return { key };
    }),
  ),
  "v3lockpb.Lock/Unlock": method(
    schema.unlockRequest,
    schema.unlockResponse,
    async (call, { key }) => {
      return { header: createHeader(await unlock(call, key)) };
    },
  ),
  "v3electionpb.Election/Campaign": blockingMethod(
    method(schema.campaignRequest, schema.campaignResponse, async (call, request) => {
      const { key, createRevision, lease } = await enqueueAndWait(call, request, "notElected");
      return { leader: { name: request.name, key, rev: createRevision, lease } };
    }),
  ),
  "v3electionpb.Election/Proclaim": method(
    schema.proclaimRequest,
    schema.proclaimResponse,
    async (call, { leader, value }) => {
      if (leader === null) throw new EtcdError("leaderMissing");
      const entry = { ...leader, createRevision: leader.rev };
      const { succeeded } = await transactIfHeld(call, entry, putOp(entry, value));
      if (!succeeded) throw new EtcdError("notElected");
      return {};
    },
  ),
  "v3electionpb.Election/Leader": method(
    schema.leaderRequest,
    schema.leaderResponse,
    async (call, { name }) => {
      const leaderEntry = await readWithRights(
        call,
        "linearizable",
        (rights, { data }, revisions) => {
          rights.requireRead(getQueueInterval(name));
          let oldest: Version | null = null;
          visitKeys(data, getQueueInterval(name), revisions.data, (version) => {
            if (version.createRevision < (oldest?.createRevision ?? Infinity)) oldest = version;
            return true;
          });
          return oldest;
        },
      );
      if (leaderEntry === null) throw new EtcdError("nobodyElected");
      const kv = toKeyValue(leaderEntry);
      await clientWork.runSteps(readValues([kv]));
      return { kv };
    },
  ),
  "v3electionpb.Election/Resign": method(
    schema.resignRequest,
    schema.resignResponse,
    async (call, { leader }) => {
      if (leader === null) throw new EtcdError("leaderMissing");
      // If the caller is no longer the leader, resigning does nothing. This is not an error.
      await transactIfHeld(call, { ...leader, createRevision: leader.rev }, deleteOp(leader));
      return {};
    },
  ),
};
