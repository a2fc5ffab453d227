/** The routes that describe private state, and limit it (docs/build/private-state.md). */
import type { Context } from "hono";
import { z } from "zod";
import { hasPrivateFields } from "../../framework/privateTables.ts";
import { CallError } from "../../runtime/calls/calls.ts";
import { errors } from "../../stateMachine/etcd/errors.ts";
import { resolveRights } from "../../stateMachine/etcd/rights.ts";
import { type SetShareCommand, setShareService } from "../../stateMachine/owners/setShare.ts";
import { listPrivateOwners, ownerPattern } from "../../stateMachine/private/owners.ts";
import { privateStateKey } from "../../store/privateKeys.ts";
import { createDenialHandler, identifyCaller } from "../auth/caller.ts";
import { readBody } from "../message/body.ts";
import { invalid, parseJsonBody } from "../message/jsonBody.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import { type AppOptions, type Endpoint, getCredentials } from "./endpoint.ts";

export const privateRoutes: readonly Endpoint[] = [
  {
    method: "GET",
    path: "/@cluster/private",
    about:
      "for an app with private state, its `prefix`; for root, the size and limit of each owner's private keys",
    handle: describeOwners,
  },
  {
    method: "PUT",
    path: "/@cluster/private/limit",
    about: "like PUT /@cluster/shares, for an owner of private keys; needs root",
    body: { owner: "apps/APP_ID or tables/SERVICE", limit: "in bytes; null for the default share" },
    handle: setLimit,
  },
  {
    method: "GET",
    path: "/@cluster/private/keys",
    about: "the public keys with which backups of private state are sealed and signed",
    handle: describeKeys,
  },
];

async function describeOwners({ service }: AppOptions, context: Context): Promise<HttpResponse> {
  const credentials = getCredentials(context);
  const caller = await identifyCaller(service, credentials);
  const report = await service.store
    .read("linearizable", (store, _moment, lookup) => {
      const { privatePrefix: prefix, requireRoot } = resolveRights(lookup, caller);
      if (prefix === null) requireRoot();
      const owners = listPrivateOwners(store).filter(
        (each) => prefix === null || each.prefix === prefix,
      );
      return { isAvailable: lookup(privateStateKey) !== null, prefix, owners };
    })
    .catch(createDenialHandler(credentials));
  return jsonResponse(report);
}

const limitSchema = z.strictObject({
  owner: z
    .string()
    .regex(ownerPattern, "expected apps/APP_ID, with 40 lower-case hex digits, or tables/SERVICE"),
  limit: z.int("expected a number of bytes, or null").nonnegative().nullable(),
});

async function setLimit(
  { service, services }: AppOptions,
  context: Context,
): Promise<HttpResponse> {
  const credentials = getCredentials(context);
  const caller = await identifyCaller(service, credentials);
  const isAvailable = await service.store
    .read("linearizable", (_store, _moment, lookup) => {
      resolveRights(lookup, caller).requireRoot();
      return lookup(privateStateKey) !== null;
    })
    .catch(createDenialHandler(credentials));
  const parsed = limitSchema.safeParse(await parseJsonBody(await readBody(context.req.raw)));
  if (!parsed.success)
    throw invalid("body", `the body: ${z.prettifyError(parsed.error).replaceAll(/\s+/g, " ")}`);
  const { owner, limit } = parsed.data;
  const tableOwners = services.filter(hasPrivateFields).map(({ name }) => `tables/${name}`);
  // An app may get its limit before its role, and a service's limit may be removed after the service.
  if (owner.startsWith("tables/") && limit !== null && !tableOwners.includes(owner)) {
    const expected = [...tableOwners, "apps/APP_ID"].join(" or ");
    throw invalid(
      "owner",
      `owner: ${owner} is no service with private tables: expected ${expected}`,
    );
  }
  if (!isAvailable) throw unavailable(errors.privateUnavailable[0].replace("etcdserver: ", ""));
  const command = JSON.stringify(parsed.data satisfies SetShareCommand);
  await service
    .command({ caller, service: setShareService, command, idempotencyKey: null }, true)
    .catch(createDenialHandler(credentials));
  return jsonResponse(parsed.data);
}

async function describeKeys({ service, privateSeal, backups }: AppOptions): Promise<HttpResponse> {
  if (privateSeal === undefined) throw unavailable("this node has no store to back up");
  // This is no secret, because the log shows when private keys are written.
  const hasPrivateKeys = await service.store.read("local", (store) =>
    listPrivateOwners(store).some(({ keys }) => keys > 0),
  );
  const canRecover = (await backups?.canRecover()) ?? null;
  return jsonResponse({ ...(await privateSeal.readKeys()), hasPrivateKeys, canRecover });
}

function unavailable(reason: string): CallError {
  return new CallError({ code: "node.unavailable", reason }, reason);
}
