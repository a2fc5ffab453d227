/** The routes with which root inspects the services' effects and wallets. */
import type { Context } from "hono";
import { createDenialHandler, readCallerRights } from "../auth/caller.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import { type AppOptions, type Endpoint, getCredentials } from "./endpoint.ts";

export const effectRoutes: readonly Endpoint[] = [
  {
    method: "GET",
    path: "/@cluster/effects",
    about: "the pending effects with their last errors, and the services' wallets; needs root",
    handle: listEffects,
  },
];

async function listEffects({ service }: AppOptions, context: Context): Promise<HttpResponse> {
  const credentials = getCredentials(context);
  await readCallerRights(service, credentials, "linearizable")
    .then((rights) => rights.requireRoot())
    .catch(createDenialHandler(credentials));
  return jsonResponse(await service.effects());
}
