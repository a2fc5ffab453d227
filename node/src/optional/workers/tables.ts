/** The tables of the workers' service, including those shared with others, and the parameters of its lists. */
import { type TimerContext, z } from "../../framework/service.ts";
import { clusterEventTables } from "../../services/events/clusterEvents.ts";
import { onChain } from "../../services/events/handlers.ts";
import { chainWanted } from "../../services/events/tables.ts";
import { nonces } from "../../services/signed.ts";
import { parameterChanges } from "../governance/tables.ts";
import { capacity } from "../jobs/capacity.ts";
import { nextPlanning } from "../jobs/planning.ts";
import { jobs, lookup } from "../jobs/schema.ts";
import { deviceAvailability, reputation, workers } from "../market/workers.ts";

export const workerTables = {
  workers,
  reputation,
  given: deviceAvailability,
  nonces,
  nextLook: nextPlanning,
  chainWanted,
  capacity,
  jobs,
  lookup,
  parameterChanges,
  ...clusterEventTables,
  ...onChain,
};
export type WorkerTables = Omit<TimerContext<typeof workerTables, unknown>, "input">;

export const count = z.coerce.number().int().min(0);
export const page = { skip: count.default(0), limit: count.min(1).max(1_000).default(100) };
