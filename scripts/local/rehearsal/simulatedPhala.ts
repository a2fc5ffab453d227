/**
 * Phala Cloud's API, as far as `deploy` needs it. Nobody has compared it with the real service. It follows these sources
 * of API version 2026-11-11, which were read on 31 December 2026:
 *
 * - Phala-Network/phala-cloud: 51be05b1, 155f024b, 0297e5d2, ea27a68d, 160ea245, 3a1655ca, 2a81b372 and 45725e63
 * - Phala-Network/phala-docs: 2adce111, 05397839, b0f7a383, 05512d9d and 1892b37
 * - Phala-Network/phala-pay: 0ca65c13 and 6b18c168, which describe a real deployment in November 2026
 *
 * The sources leave some things open, so the simulation assumes the following:
 * - A further instance takes an image's slug as `os_image`.
 * - A CVM on a dead host is listed without an operation in progress, and can still be copied.
 * - An update keeps `manifest_version` and `key_provider_id`, and adds no port policy.
 * - An undocumented error has status 400 or 404, and a request with an unknown field is refused.
 */
import { randomUUID } from "node:crypto";
import { type Context, Hono } from "hono";
import type { SimulatedCvm } from "./cvms.ts";
import { signEnvironmentKey } from "./environmentKey.ts";
import { createPhalaCatalog, instanceTypes } from "./phalaCatalog.ts";
import {
  applyChange,
  type Cloud,
  commitCvm,
  commitInstance,
  isBusy,
  patchCvm,
  prepareCvm,
  prepareInstance,
  prepareUpdate,
  requireChangeable,
} from "./phalaChanges.ts";
import { hashFile } from "./phalaMeasuredFile.ts";
import {
  apiVersions,
  appIdSchema,
  Refusal,
  requestSchemas,
  toErrorResponse,
} from "./phalaRequests.ts";

export type SimulatedPhalaOptions = Pick<Cloud, "cvms" | "dishonesty" | "conditions"> & {
  readonly kms: `0x${string}`;
  readonly gatewayPort: number;
  readonly apiKey: string;
};

type Service = Cloud & SimulatedPhalaOptions & { readonly logSignature: string };

export function createSimulatedPhala(options: SimulatedPhalaOptions): Hono {
  const service: Service = {
    ...options,
    catalog: createPhalaCatalog(options),
    orders: new Map(),
    resources: new Map(),
    logSignature: randomUUID(),
  };
  return new Hono()
    .use("/api/*", async (context, next) => {
      const { req } = context;
      if (req.header("x-api-key") !== options.apiKey)
        throw new Refusal(401, null, "Invalid API key");
      if (![undefined, ...apiVersions].includes(req.header("x-phala-version")))
        throw new Refusal(400, null, "Unknown API version");
      await next();
      if (context.res.ok) context.header("x-request-id", randomUUID());
    })
    .route("/api/v1", createAccountRoutes(service))
    .route("/api/v1", createStateRoutes(service))
    .route("/api/v1", createChangeRoutes(service))
    .get("/logs/:id/serial", (context) => {
      if (context.req.query("signature") !== service.logSignature)
        throw new Refusal(403, null, "Invalid signature");
      const { image, bootError } = findCvm(service, context);
      return context.text(`Booting ${image.name}\r\n${bootError}\r\n`);
    })
    .notFound(() => toErrorResponse(new Refusal(404, null, "Not Found"), randomUUID()))
    .onError((error) => toErrorResponse(error, randomUUID()));
}

function createAccountRoutes({ catalog, cvms, conditions, dishonesty }: Service): Hono {
  const firstRequestsMs = new Map<string, number>();
  return new Hono()
    .get("/teepods/available", ({ json }) => json(catalog.describeAvailable()))
    .get("/teepods/cvm-create-resources", ({ json }) => json(catalog.describeResources()))
    .get("/instance-types", ({ json }) => json({ result: [{ name: "cpu", items: instanceTypes }] }))
    .get("/auth/me", ({ json }) => json(catalog.describeAccount()))
    .get("/workspaces/simulated/quotas", ({ json }) => {
      if (!conditions.mayReadUsage) throw new Refusal(403, null, "Forbidden");
      return json(catalog.describeQuotas(cvms.all.length));
    })
    .get("/kms", ({ json }) => json(catalog.describeKmsContracts()))
    .get("/kms/:kms/pubkey/:appId", async ({ req, json }) => {
      if (![catalog.kmsInfo.id, conditions.kmsSlug].includes(req.param("kms")))
        throw new Refusal(404, null, "KMS not found");
      const appId = appIdSchema.parse(req.param("appId"));
      const firstMs = firstRequestsMs.getOrInsertComputed(appId, () => performance.now());
      if (performance.now() - firstMs < conditions.kmsLagMs)
        throw new Refusal(409, "ERR-12-008", "The registration is not final yet");
      const rootEpoch =
        (await cvms.readRootEpoch()) + Number(dishonesty.has("own-environment-key"));
      const { public_key, signature } = signEnvironmentKey(appId, rootEpoch);
      return json({ public_key, signature });
    });
}

function createStateRoutes(service: Service): Hono {
  return new Hono()
    .get("/cvms/paginated", ({ req, json }) => {
      const { page, page_size } = requestSchemas.listCvms.parse(req.query());
      const items = service.cvms.all
        .slice((page - 1) * page_size, page * page_size)
        .map((cvm) => describeCvm(service, cvm, req.url));
      return json({
        items,
        total: service.cvms.all.length,
        page,
        page_size,
        pages: Math.ceil(service.cvms.all.length / page_size),
      });
    })
    .get("/cvms/:id", (context) =>
      context.json(describeCvm(service, findCvm(service, context), context.req.url)),
    )
    .get("/cvms/:id/compose_file", (context) => {
      const unset = { bash_script: null, pre_launch_script: "", requirements: null, salt: null };
      return context.json({ ...unset, ...JSON.parse(findCvm(service, context).appCompose) });
    })
    .get("/cvms/:id/attestation", (context) => {
      const { status, instanceId, appId, machine } = findCvm(service, context);
      const event_log = [
        { imr: 3, event: "app-id", event_payload: appId },
        { imr: 3, event: "instance-id", event_payload: instanceId },
        { imr: 3, event: "system-ready", event_payload: "" },
      ];
      const isOnline = status === "running" && !service.conditions.deadHosts.has(machine);
      return context.json({ is_online: isOnline, tcb_info: isOnline ? { event_log } : null });
    })
    .post("/status/batch", async ({ req, json }) => {
      const { vm_uuids } = requestSchemas.listStatuses.parse(await req.json());
      const entries = service.cvms.all
        .filter(({ id }) => vm_uuids.includes(id))
        .map((cvm) => [
          cvm.id,
          { ...describeStatus(service, cvm), boot_error: cvm.bootError || null },
        ]);
      return json(Object.fromEntries(entries));
    });
}

function createChangeRoutes(service: Service): Hono {
  const accept =
    (change: (cvm: SimulatedCvm, body: unknown) => object) => async (context: Context) =>
      context.json(change(findCvm(service, context), await context.req.json()), 202);
  return new Hono()
    .post("/cvms", async ({ req, json }) => {
      const body = await req.json<{ token?: unknown } | null>();
      if (body?.token === undefined) return json(await prepareCvm(service, body));
      return json(describeStatus(service, await commitCvm(service, body)));
    })
    .post("/apps/:appId/instances", async ({ req, json }) => {
      const body = await req.json<{ token?: unknown } | null>();
      const handle = body?.token === undefined ? prepareInstance : commitInstance;
      return json(
        describeStatus(service, await handle(service, appIdSchema.parse(req.param("appId")), body)),
      );
    })
    .post("/cvms/:id/compose_file/provision", async (context) =>
      context.json(prepareUpdate(service, findCvm(service, context), await context.req.json())),
    )
    .patch(
      "/cvms/:id",
      accept((cvm, body) => patchCvm(service, cvm, body)),
    )
    .patch(
      "/cvms/:id/envs",
      accept((cvm, body) =>
        applyChange(service, cvm, {
          encryptedEnv: requestSchemas.updateEnvironment.parse(body).encrypted_env,
        }),
      ),
    )
    .post("/cvms/:id/start", (context) => {
      const cvm = findCvm(service, context);
      requireChangeable(service, cvm);
      if (cvm.status === "stopped") cvm.start();
      return context.json(describeStatus(service, cvm));
    });
}

function findCvm({ cvms }: Service, { req }: Context): SimulatedCvm {
  const cvm = cvms.all.find(
    ({ id }) => id.replaceAll("-", "") === req.param("id")?.replaceAll("-", ""),
  );
  if (cvm === undefined) throw new Refusal(404, "ERR-03-001", "CVM not found");
  return cvm;
}

function describeStatus(service: Service, cvm: SimulatedCvm) {
  const { status } = service.conditions.deadHosts.get(cvm.machine) ?? cvm;
  return { vm_uuid: cvm.id, status, in_progress: isBusy(service, cvm) };
}

function describeCvm(service: Service, cvm: SimulatedCvm, requestUrl: string) {
  const { resources, gatewayPort, logSignature, catalog } = service;
  const node = catalog.listNodes().find(({ name }) => name === cvm.machine);
  return {
    ...describeStatus(service, cvm),
    id: `cvm_${cvm.id.slice(0, 8)}`,
    name: cvm.name,
    app_id: cvm.appId,
    // Real deployments find it only in the attestation.
    instance_id: null,
    compose_hash: hashFile(cvm.appCompose),
    resource: resources.get(cvm) ?? {},
    os: { name: cvm.image.name, os_image_hash: cvm.image.hash.slice(2) },
    node_info: { object_type: "node", name: `${cvm.machine}-vmm`, device_id: node?.deviceId },
    gateway: { base_domain: `${cvm.domain}:${gatewayPort}` },
    logs: { serial: new URL(`/logs/${cvm.id}/serial?signature=${logSignature}`, requestUrl).href },
  };
}
