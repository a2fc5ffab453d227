/** The routes with which root inspects the services' effects and wallets, and gives up or releases transactions. */
import type { Context } from "hono";
import { readResult, toRequest } from "../../framework/command.ts";
import { type Duty, findStoredDuty } from "../../framework/duties.ts";
import { createUnknownEffectRefusal } from "../../framework/giveUp.ts";
import { createDenialHandler, identifyCaller, readCallerRights } from "../auth/caller.ts";
import { readBody } from "../message/body.ts";
import { readStringFields } from "../message/jsonBody.ts";
import { problemType, RequestError } from "../message/problem.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import { toRefusalResponse } from "./calls.ts";
import { type AppOptions, type Endpoint, getCredentials } from "./endpoint.ts";

const effectIdPattern = /^\d{16}-\d{6,}$/;

export const effectRoutes: readonly Endpoint[] = [
  {
    method: "GET",
    path: "/@cluster/effects",
    about: "the pending effects with their last errors, and the services' wallets; needs root",
    details: "Every member reports them as the leader knows them.",
    handle: listEffects,
  },
  {
    method: "POST",
    path: "/@cluster/effects/give-up",
    about: "gives up an effect's transactions, if its service allows that; needs root",
    body: { id: "the effect's id, as GET /@cluster/effects lists it" },
    handle: giveUp,
  },
  {
    method: "POST",
    path: "/@cluster/effects/release",
    about: "releases effects that are held after a rollback, or in a drill; needs root",
    body: {
      target:
        "an effect's id, or a service's name for its future payments, and all its effects in a drill",
    },
    handle: release,
  },
];

async function listEffects(options: AppOptions, context: Context): Promise<HttpResponse> {
  await requireRoot(options, context);
  return jsonResponse(await options.service.effects());
}

async function giveUp(options: AppOptions, context: Context): Promise<HttpResponse> {
  const { service } = options;
  await requireRoot(options, context);
  const id = await readId(context);
  const duty = await findEffect(options, id);
  if (duty === null) return toRefusalResponse(createUnknownEffectRefusal());
  const caller = await identifyCaller(service, getCredentials(context));
  const request = toRequest({ name: duty.service }, ["give-up", id], {
    caller,
    idempotencyKey: null,
  });
  const { status, body } = readResult((await service.command(request, true)).result);
  if (status !== 200) return { status, type: problemType, headers: {}, body };
  return jsonResponse({ id, service: duty.service, name: duty.name });
}

async function release(options: AppOptions, context: Context): Promise<HttpResponse> {
  const { service, services } = options;
  await requireRoot(options, context);
  const sent = await readBody(context.req.raw);
  const { target = "" } = await readStringFields(sent, ["target"], '{"target": "payouts"}');
  const id = effectIdPattern.test(target) ? target : null;
  const name =
    id === null
      ? services.find((each) => each.name === target && each.effects.size > 0)?.name
      : (await findEffect(options, id))?.service;
  if (name === undefined) {
    const message =
      "target: expected the id of an effect or the name of a service that GET /@cluster/effects lists";
    throw new RequestError({ code: "request.invalid", name: "target" }, message);
  }
  const caller = await identifyCaller(service, getCredentials(context));
  const request = toRequest({ name }, ["release", id], { caller, idempotencyKey: null });
  const { status, body } = readResult((await service.command(request, true)).result);
  if (status >= 400) return { status, type: problemType, headers: {}, body };
  return jsonResponse({ id, service: name });
}

function findEffect({ service }: AppOptions, id: string): Promise<Duty | null> {
  return service.store.read("local", ({ system }, moment) =>
    findStoredDuty({ kind: "effect", id }, system, moment.system),
  );
}

async function readId(context: Context): Promise<string> {
  const example = '{"id": "0000000000000042-000001"}';
  const { id = "" } = await readStringFields(await readBody(context.req.raw), ["id"], example);
  if (effectIdPattern.test(id)) return id;
  const message = `id: expected the id of an effect, as in ${example}`;
  throw new RequestError({ code: "request.invalid", name: "id" }, message);
}

/** Afterwards, this member has applied everything that was committed before the request. */
async function requireRoot({ service }: AppOptions, context: Context): Promise<void> {
  const credentials = getCredentials(context);
  await readCallerRights(service, credentials, "linearizable")
    .then((rights) => rights.requireRoot())
    .catch(createDenialHandler(credentials));
}
