/** The handlers of `GET /status` and `GET /health`. */
import type { Context } from "hono";
import type { AnyService } from "../../framework/anyService.ts";
import { getSpaceHealth } from "../../runtime/report/spaceHealth.ts";
import type { RequestCredentials } from "../etcd/tokens.ts";
import { RequestError } from "../message/problem.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import { appendFields, computeAddedFields, withAddedFields } from "./addedFields.ts";
import { type AppOptions, getCredentials, getQueryString } from "./endpoint.ts";

export async function statusResponse(
  { service, services, lastExit }: AppOptions,
  credentials: RequestCredentials,
): Promise<HttpResponse> {
  const status = service.status();
  const request = { service, route: "GET /status", credentials, status };
  const added = await computeAddedFields(services, request, status);
  const response = appendFields(jsonResponse(lastExit ? { ...status, lastExit } : status), added);
  return { ...response, body: `${response.body}\n` };
}

export async function health(
  { service, services, listCertificates }: AppOptions,
  context: Context,
): Promise<HttpResponse> {
  // Other parameters are ignored: monitors add parameters to bypass caches, and etcd monitors send etcd's parameters.
  const verbose = new URLSearchParams(getQueryString(context)).get("verbose");
  const isVerbose = verbose !== null && verbose !== "false" && verbose !== "0";
  const { away: outages, chain, attestation = null } = service.status();
  const verboseFields = isVerbose && {
    attestation,
    parts: await service.dependencyStatuses(),
    clock: service.clock(),
    channels: service.channelsHealth(),
    files: service.filesHealth(),
    space: getSpaceHealth(service.store),
    failingEffects: service.failingEffects(),
    serviceFailures: service.serviceFailures(),
    certificates: listCertificates?.(),
    services: services.filter(isActive).map(({ name }) => name),
  };
  const away = outages?.map(({ part }) => part);
  const storedView = chain.stored && { storedView: { ageMs: chain.ageMs } };
  const details = { ...(away && { away }), ...storedView, ...verboseFields };
  const currentHealth = service.health();
  if (!currentHealth.ok) {
    const { condition, waitingFor, isReady } = currentHealth;
    const fields = { ...details, condition, waitingFor, ...(isReady && { ready: true }) };
    throw new RequestError({ code: "node.unhealthy", details: fields }, currentHealth.reason);
  }
  const request = { service, route: "GET /health", credentials: getCredentials(context) };
  // The field `health` is for tools that monitor etcd.
  return jsonResponse(
    await withAddedFields(services, request, { ...currentHealth, health: "true", ...details }),
  );
}

/** A service without calls, daemons, timers or effects is inactive: it only reserves keys. */
const isActive = ({ calls, daemons, timers, effects }: AnyService): boolean =>
  calls.length + daemons.size + timers.size + effects.size > 0;
