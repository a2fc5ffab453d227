/** The routes that the adapter serves only for VeriFrame's worker and front end. */
import type { Context, Hono } from "hono";
import type { HistoryEntry } from "../../../../../node/src/optional/jobs/schema.ts";
import type { Extension, Forward } from "../extension.ts";
import { toLegacyResponse } from "../legacyResponses.ts";
import type { Job } from "../posts.ts";
import { type Adapter, createStatusHandler, type WriteHandler } from "../writes.ts";
import { addFile } from "./ipfs.ts";
import { createResponseConverter, type Totals, toJobEvents, toJobStatistics } from "./responses.ts";
import { addSignInRoutes, findSignedInWorker } from "./signIn.ts";
import { createClaims, findOrRegisterWorker } from "./worker.ts";

const jobs = "/api/v1/jobs";

/** @param secret for the tokens of sign-in */
export function createVeriframeExtension(adapter: Adapter, secret: string): Extension {
  const { market, content } = adapter.jobContext;
  const claims = createClaims(adapter);

  function createWrite(status: string): WriteHandler {
    const write = createStatusHandler(adapter, status);
    return async (input, id, key, client) => {
      const signedIn = findSignedInWorker(secret, client?.authorization);
      const { worker_address: named } = input;
      const isOwn = signedIn !== null && `${named}`.toLowerCase() === signedIn;
      const ownInput = isOwn ? { ...input, worker_address: market.address } : input;
      const job = await write(ownInput, await resolveJobId(adapter, id), key);
      if (isOwn) claims.update(job as Job);
      return job;
    };
  }

  /** The server lists the jobs. This names the adapter's worker for a worker that does not name itself. */
  async function poll(context: Context, forward: Forward): Promise<Response> {
    const { searchParams: query } = new URL(context.req.url);
    const isSignedIn = findSignedInWorker(secret, context.req.header("authorization")) !== null;
    if (isSignedIn) await claims.failAll();
    // Only the worker sends a status, which VeriFrame's backend ignores.
    const isWorker =
      (isSignedIn || query.has("status")) && !query.has("worker") && !query.has("worker_address");
    if (isWorker) query.set("worker", market.address);
    query.delete("status");
    const list = () => forward(context, { search: `?${query}` });
    const response = await list();
    if (response.status !== 404 || !isWorker) return response;
    // The cluster deletes a worker that never had a job, ten minutes after its last poll.
    await findOrRegisterWorker(adapter);
    return await list();
  }

  return {
    writes: {
      [`POST ${jobs}/:id/assign`]: createWrite("assigned"),
      [`POST ${jobs}/:id/complete`]: createWrite("completed"),
    },
    addRoutes(app, forward) {
      addSignInRoutes(app, {
        address: market.address,
        secret,
        findOrRegisterWorker: async () =>
          toLegacyResponse("/api/v1/workers", await findOrRegisterWorker(adapter)),
        log: adapter.log,
      });
      app.post("/api/v0/add", ({ req }) => addFile(content, req.raw));
      app.get(`${jobs}/available`, (context) => poll(context, forward));
      addJobRoutes(adapter, app, forward);
    },
    convertResponse: createResponseConverter(market, adapter.posts),
  };
}

function addJobRoutes(adapter: Adapter, app: Hono, forward: Forward): void {
  app.get(`${jobs}/:id{[0-9]+}`, async (context) =>
    forward(context, { path: `${jobs}/${await resolveJobId(adapter, context.req.param("id"))}` }),
  );
  app.get(`${jobs}/:id{[a-z0-9]+}/events`, async (context) => {
    const id = await resolveJobId(adapter, context.req.param("id"));
    const prepare = (history: readonly HistoryEntry[]) => toJobEvents(id, history);
    return await forward(context, { path: `${jobs}/${id}/events`, prepare });
  });
  app.get(`${jobs}/stats/overview`, async (context) => {
    const response = await forward(context);
    if (!response.ok) return response;
    const totals = (await response.json()) as Totals;
    return Response.json(await toJobStatistics(adapter.jobContext.market, totals));
  });
}

/** A number is the client's `chain_job_id` if it posted one through this adapter, and otherwise the job's id in the contract. */
async function resolveJobId({ posts }: Adapter, id: string): Promise<string> {
  if (!/^\d+$/.test(id)) return id;
  return (await posts.findByChainJobId(Number(id)))?.id ?? `c${id}`;
}
