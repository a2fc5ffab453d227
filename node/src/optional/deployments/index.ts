/**
 * Runs containers across the members: owners declare what should run, and the members keep it running. The wanted state
 * and the assignment of replicas are replicated, so no host can start, stop or change a workload by lying to one node.
 */
import { type Service, service, type Timer, z } from "../../framework/service.ts";
import { onEvents } from "../../services/events/handlers.ts";
import { serveEnvKey } from "../../services/sealedEnv.ts";
import {
  buildDeployment,
  findRollbackVersion,
  mergeSpec,
  nameForImage,
  removeDeployment,
  removeVolume,
  requireDeployment,
  requireOwnName,
  rollBack,
  scaleSpec,
  startDeployment,
} from "./changes.ts";
import { type PortRange, requireFreeFronts } from "./front/fronts.ts";
import { compareEnv } from "./member/compareEnv.ts";
import { type MachineOptions, runWorkloads } from "./member/daemon.ts";
import {
  handlePeerQuery,
  serveContainers,
  serveEvidence,
  serveImage,
  serveLogs,
  serveOutput,
  serveUsage,
} from "./member/memberApi.ts";
import { onOrder, source } from "./onOrder.ts";
import { onReport } from "./onReport.ts";
import {
  decideNextStep,
  explainBlockedStart,
  reconcileAll,
  scheduleReconcile,
} from "./placement.ts";
import { adaptDeployments } from "./restored.ts";
import { capacityKey, evaluateCapacityQuestions, questions, verdictKey } from "./sealedRoom.ts";
import { type DeploymentSpec, deploymentSpec, namedSpec, shortSpec } from "./spec.ts";
import { type DeploymentTables, deploymentTables, findSlot, heartbeat } from "./tables.ts";
import { versionsView } from "./versions.ts";
import { deriveDeploymentName, listMachines, toDeploymentView } from "./views.ts";
import { listVolumeViews } from "./volumes.ts";
import { computeWorkloadName } from "./workloadName.ts";

/** @param frontPorts the range of load-balanced ports; null if the members have none */
export function createDeploymentsService(
  machine: MachineOptions,
  frontPorts: PortRange | null = null,
) {
  const base = service("deployments", deploymentTables, { startsWhileClosed: true });
  const reconcileTimer: Timer<null> = base.timer("look", z.null(), (context) => {
    if (reconcileAll(context, checkCapacity)) scheduleReconcile(context, reconcileTimer);
  });
  const checkCapacity = base.effect(
    "judge",
    questions,
    async (request, { secret }) => evaluateCapacityQuestions(request, await secret(capacityKey)),
    (context) => {
      for (const { left, hasRoom, ...question } of context.result) {
        // If the stored `left` differs, a newer capacity check was requested in the meantime, so this result is stale.
        const isAwaited =
          context.verdicts.get(verdictKey(question))?.left.memoryMb === left.memoryMb;
        if (isAwaited) context.verdicts.set(verdictKey(question), { left, hasRoom });
      }
      scheduleReconcile(context, reconcileTimer);
    },
  );
  const heartbeatReport = base.report("sign", heartbeat, (context) =>
    onReport(context, context.member, context.input, reconcileTimer),
  );
  onEvents(base, source, (event, context) => onOrder(context, event, reconcileTimer));
  base.restored((context) => adaptDeployments(context, reconcileTimer));
  if (frontPorts !== null) {
    base.daemon("fronts", async (context) => {
      const { serveFronts } = await import("./front/daemon.ts");
      await serveFronts(context, frontPorts, machine.socket);
    });
  }
  base
    .daemon("workloads", (context) => runWorkloads(context, machine, heartbeatReport))
    .answer((request, context) => handlePeerQuery(request, context, machine.socket))
    .raw(
      "GET /containers",
      {
        about: "the replicas at this member; ?all=1 for all members",
        parameters: { all: "`1` lists those of all members" },
      },
      serveContainers,
    )
    .raw(
      "GET /api/v1/deployments/env-key",
      {
        open: true,
        about: "the X25519 key for sealing `sealedEnv`, signed by a member",
      },
      (_request, context) => serveEnvKey(context, "deployments"),
    )
    .raw(
      "POST /api/v1/deployments/env/compare",
      {
        repeatable: true,
        about: "whether two sets of sealed variables are equal; {name, before, after}",
      },
      compareEnv,
    )
    .raw(
      "GET /api/v1/deployments/:name/logs",
      {
        about: "the most recent output of its replicas; ?tail=100&replica=ID",
        parameters: logParameters,
      },
      serveLogs,
    )
    .raw(
      "GET /api/v1/deployments/:name/output",
      {
        about: "one replica's output, to follow it; ?replica=ID&tail=100&after=UNTIL",
        parameters: outputParameters,
      },
      serveOutput,
    )
    .raw(
      "GET /api/v1/deployments/:name/usage",
      { about: "the CPU and memory that each replica uses, measured over a second" },
      serveUsage,
    )
    .raw(
      "GET /api/v1/deployments/:name/image",
      { about: "the image to which its tag points now" },
      (request, context) => serveImage(request, context, machine.socket),
    )
    .raw(
      "GET /api/v1/deployments/:name/evidence",
      {
        about: "quotes in which the members attest to the replicas that they run; ?nonce=HEX",
        parameters: { nonce: "hex digits, to be included in the quotes" },
      },
      serveEvidence,
    );
  return withQueries(withVolumes(withCommands(base, reconcileTimer, frontPorts), reconcileTimer));
}

const logParameters = { replica: "a replica's id", tail: "the number of lines, by default 100" };
const outputParameters = { ...logParameters, after: "`until` of the last response" };

type Base = Service<typeof deploymentTables>;

const flag = z.enum(["true", "false"]).optional();
const query = z
  .object({
    /** Takes over the name and the volumes of another project's service. */
    replace: flag,
    /** Resolves the image's tag again. */
    resolve: flag,
  })
  // A call through `inMemory` need not have a query.
  .nullish();
type DeployCall = Parameters<typeof startDeployment>[0] & {
  readonly query: z.output<typeof query>;
};

function withCommands(base: Base, reconcileTimer: Timer<null>, frontPorts: PortRange | null) {
  function requireAllowed(context: DeployCall, name: string, spec: DeploymentSpec): void {
    if (context.query?.replace !== "true") requireOwnName(context, name, spec);
    requireFreeFronts(context, name, spec, frontPorts);
  }
  function deploy(context: DeployCall, name: string, spec: DeploymentSpec) {
    requireAllowed(context, name, spec);
    return startDeployment(context, name, spec, reconcileTimer, context.query?.resolve === "true");
  }
  return base
    .command(
      "POST /api/v1/deployments",
      { about: "runs replicas of a container on the members", body: namedSpec, query },
      (context) => {
        const { name, ...spec } = context.body;
        const detail = `${name} runs already: PUT /api/v1/deployments/${name} replaces it`;
        if (context.deployments.has(name))
          context.refuse(409, "deployment.exists", { detail, name });
        return deploy(context, name, spec);
      },
    )
    .command(
      "POST /deploy",
      {
        about:
          "deploys an image under its own name; an existing deployment keeps the settings that are left out",
        body: shortSpec,
        query,
      },
      (context) => {
        const { name = deriveDeploymentName(context.body.image), project } = context.body;
        const replaces = context.query?.replace === "true";
        return deploy(context, name, mergeSpec(context, name, { project, replaces }));
      },
    )
    .command(
      "PUT /api/v1/deployments/:name",
      {
        about: "changes a deployment: replicas are replaced one after the other",
        body: deploymentSpec,
        query,
      },
      (context) => deploy(context, requireDeployment(context).name, context.body),
    )
    .command(
      "PATCH /api/v1/deployments/:name",
      {
        about: "changes the number of replicas",
        body: z.strictObject({ replicas: deploymentSpec.shape.replicas.unwrap() }),
      },
      (context) =>
        startDeployment(
          context,
          requireDeployment(context).name,
          scaleSpec(context),
          reconcileTimer,
        ),
    )
    .command(
      "POST /api/v1/deployments/:name/rollback",
      { about: "rolls back to the last earlier version that was healthy" },
      (context) => rollBack(context, null, frontPorts, reconcileTimer),
    )
    .command(
      "POST /api/v1/deployments/:name/versions/:number/rollback",
      { about: "rolls back to that version" },
      (context) => rollBack(context, context.params.number, frontPorts, reconcileTimer),
    )
    .command(
      "DELETE /api/v1/deployments/:name",
      { about: "removes a deployment, but not its volumes" },
      (context) => {
        removeDeployment(context, requireDeployment(context).name, reconcileTimer);
      },
    )
    .command(
      "POST /undeploy",
      {
        about:
          "removes a deployment by its name, or the one that `POST /deploy` names after that image",
        body: z.union([
          z.strictObject({ name: z.string() }),
          z.strictObject({ image: z.string().max(512) }),
        ]),
      },
      (context) => {
        const name =
          "name" in context.body ? context.body.name : nameForImage(context, context.body.image);
        removeDeployment(
          context,
          requireDeployment({
            params: { name },
            deployments: context.deployments,
            refuse: context.refuse,
          }).name,
          reconcileTimer,
        );
        return { name };
      },
    )
    .command(
      "POST /api/v1/deployments/:name/plan",
      {
        about: "a dry run: the replicas that would start and stop",
        body: deploymentSpec,
        query,
        dryRun: true,
      },
      (context) => {
        requireAllowed(context, context.params.name, context.body);
        return planDeployment(context, context.params.name, context.body);
      },
    );
}

function planDeployment(context: DeploymentTables, name: string, spec: DeploymentSpec) {
  const planned = buildDeployment(context, name, spec, null);
  const changed = { ...planned, image: spec.image };
  const { step, placed } = decideNextStep(context, changed, findRollbackVersion(context, changed));
  const describeMember = (member: string) => ({
    slot: findSlot(context, member),
    member,
    endpoint: context.members.get(member)?.endpoint ?? null,
  });
  return {
    start: placed.starts.map(({ member, placement }) => ({ ...describeMember(member), placement })),
    stop: step.stop.map(({ id, member }) => ({ id, ...describeMember(member) })),
    waiting: placed.waiting ?? explainBlockedStart(context, step),
    ...(spec.login === true && { workload: computeWorkloadName(planned) }),
  };
}

function withVolumes<Calls>(
  base: Service<typeof deploymentTables, Calls>,
  reconcileTimer: Timer<null>,
) {
  return base
    .query(
      "GET /api/v1/volumes",
      { about: "all volumes, including those of removed deployments" },
      listVolumeViews,
    )
    .command(
      "DELETE /api/v1/deployments/:name/volumes/:id",
      {
        about: "deletes a volume and its data; with `force`, even if a replica uses it",
        query: z.strictObject({ force: z.enum(["true", "false"]).default("false") }),
      },
      (context) =>
        removeVolume(
          context,
          `${context.params.name}/${context.params.id}`,
          context.query.force === "true",
          reconcileTimer,
        ),
    );
}

function withQueries<Calls>(base: Service<typeof deploymentTables, Calls>) {
  return base
    .query("GET /api/v1/deployments", { about: "all deployments and their state" }, (context) =>
      [...context.deployments.entries()].map(([, deployment]) =>
        toDeploymentView(context, deployment),
      ),
    )
    .query("GET /api/v1/deployments/:name", { about: "one deployment" }, (context) =>
      toDeploymentView(context, requireDeployment(context)),
    )
    .query(
      "GET /api/v1/deployments/:name/versions",
      { about: "its last ten healthy versions, the newest first" },
      (context) => versionsView(context, requireDeployment(context)),
    )
    .query("GET /api/v1/deployments/:name/events", { about: "a deployment's history" }, (context) =>
      [...context.happenings.entries(`${requireDeployment(context).name}/`)].map(
        ([, { member, ...rest }]) => ({
          slot: member === null ? null : findSlot(context, member),
          member,
          ...rest,
        }),
      ),
    )
    .query(
      "GET /api/v1/machines",
      { about: "each member's capacity for deployments, and how much is used" },
      listMachines,
    );
}

export const deployments = createDeploymentsService({
  socket: null,
  isSealed: false,
  memoryMb: null,
});
