/** Today's routes and services in this process, on the rows that a release stored. */
import { expect } from "vitest";
import {
  createHandlers,
  toCallCommand,
  toRequest,
} from "../../../../node/src/framework/command.ts";
import { declareProtection } from "../../../../node/src/framework/protection.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { createPrivateSeal } from "../../../../node/src/runtime/backup/privateSeal.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { summaries } from "../../../../node/src/services/load.ts";
import { aliases, services } from "../../../../node/src/services/registry.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { loneHost, loneStore } from "../../../support/loneStore.ts";
import { fixture, proof } from "../fixture.ts";
import { nodeSamples } from "./nodeSamples.ts";
import type { Recording } from "./recording.ts";

const loader = service("loader", { rows: table(z.unknown(), { key: "dstack-cluster" }) }).command(
  "POST /rows",
  { body: z.record(z.string(), z.unknown()) },
  ({ body, rows }) => {
    for (const [key, row] of Object.entries(body)) rows.set(key, row);
  },
);

export async function createMember({ setup, rows }: Recording) {
  const { chainId, contract, members, nowMs } = setup;
  const slots = Object.fromEntries(members.map((member, slot) => [member, slot]));
  const cluster = () => ({ chainId, contract, members, slots, departing: [] });
  const handlers = createHandlers([...services, loader], { ...loneHost, cluster }, aliases);
  // Some statistics are null until time has passed.
  let timeMs = nowMs;
  const protection = declareProtection(services);
  const store = loneStore({ handlers, protection, quotaBytes: 2 ** 28, nowMs: () => timeMs });
  store.subscribe(() => {
    timeMs += 10;
  });
  const command = toCallCommand("POST /rows", { params: {}, query: null, body: rows });
  const request = toRequest(loader, command, { caller: null, idempotencyKey: "rows" });
  await store.executeRequest(request, { aborted: false });

  // Raw routes, such as uploads, get their own members and tables.
  const other = inMemory(services, nowMs);
  const getServiceContext: NodeApi["getServiceContext"] = (definition) =>
    other.at(definition as never, other.cluster.members[0] ?? "", async () => "0x00");
  const options = fixture({ ...nodeSamples, store, getServiceContext, timeMs: () => timeMs });
  const secrets = {
    current: async () => ({ secret: "5e".repeat(32), generation: 0 }),
    former: async () => [],
  };
  const privateSeal = createPrivateSeal({ secrets, recipients: [], signers: [] });
  const unused = () => expect.unreachable("the scenario does not need this");
  return createApp({
    ...options,
    summaries,
    privateSeal,
    listCertificates: () => [],
    backups: { canRecover: async () => true, open: unused, record: unused, checkSeal: unused },
    memberLog: {
      prove: async () => ({ ...proof, vmConfig: "{}" }),
      findRootHash: unused,
      read: unused,
    },
  });
}
