/** Names, seals and checks everything that a command line asks for, before anything changes. */
import { RefusedError } from "../../../node/client/index.ts";
import { UsageError } from "../../lib/command.ts";
import { fetchHolders, type Holder } from "./compose/holders.ts";
import { chooseName } from "./compose/names.ts";
import { formatNotes } from "./compose/notes.ts";
import type { SpecInput } from "./compose/service.ts";
import type { Cluster } from "./open.ts";
import { type BuiltRequest, buildRequest, requireAccepted } from "./request.ts";
import type { DeploymentRequest } from "./specOptions.ts";

type PrepareOptions = {
  /** `--adopt` or `--no-adopt`. */
  readonly adopt?: boolean | undefined;
  readonly log: (line: string) => void;
};
type Members = Pick<Cluster, "call" | "seal" | "fetchSealingId" | "lookUpImage">;

/** @throws UsageError or Error with the reason why the deployments cannot be applied */
export async function prepareRequests(
  cluster: Members,
  deployments: readonly DeploymentRequest[],
  options: PrepareOptions,
): Promise<readonly BuiltRequest[]> {
  const isProject = deployments.some(({ compose }) => compose !== undefined);
  const requests = isProject
    ? await prepareProject(cluster, deployments, options)
    : await buildRequests(cluster, deployments);
  for (const line of requests.flatMap(({ warnings }) => warnings)) options.log(line);
  return requests;
}

function buildRequests(cluster: Members, deployments: readonly DeploymentRequest[]) {
  return Promise.all(
    deployments.map(async (deployment) => ({
      ...deployment,
      ...(await buildRequest(cluster, deployment)),
    })),
  );
}

async function prepareProject(
  cluster: Members,
  deployments: readonly DeploymentRequest[],
  { adopt, log }: PrepareOptions,
): Promise<readonly BuiltRequest[]> {
  const holders = await fetchHolders(cluster);
  const { named, notes } = nameServices(deployments, holders, adopt);
  const { isJson = false, warnings = [] } = named[0]?.compose ?? {};
  let requests = await buildRequests(cluster, named);
  try {
    await requireAccepted(cluster, requests);
  } catch (error) {
    if (!isRefusedAsTooNew(error)) throw error;
    // Unless its project is recorded, a later run finds a deployment only under its service's own name.
    const hasServiceNames = named.every(({ name, compose }) => name === compose?.service.name);
    if (!isJson || !hasServiceNames) throw explainEarlierMembers(error);
    requests = await buildRequests(cluster, named.map(forEarlierMembers));
    await requireAccepted(cluster, requests).catch((cause: unknown) => {
      throw isRefusedAsTooNew(cause) ? explainEarlierMembers(cause) : cause;
    });
    notes.splice(0, notes.length, earlierMembersNote);
  }
  const services = requests.flatMap(({ compose, settings }) =>
    compose === undefined ? [] : { ...compose.service, settings },
  );
  const lines = [...warnings, ...formatNotes(services), ...notes, ...findOrphans(named, holders)];
  for (const line of lines) log(line);
  return requests;
}

function nameServices(
  deployments: readonly DeploymentRequest[],
  existing: readonly Holder[],
  adopt: boolean | undefined,
) {
  const holders = [...existing];
  const named: DeploymentRequest[] = [];
  const notes: string[] = [];
  const problems: string[] = [];
  for (const deployment of deployments) {
    const { name: service, settings, compose } = deployment;
    const prefersServiceName = compose?.isJson === true;
    const choice = chooseName(service, settings, { holders, prefersServiceName, adopt });
    if ("problem" in choice) {
      problems.push(choice.problem);
      continue;
    }
    named.push(keepReachable({ ...deployment, name: choice.name }, existing));
    if (choice.note !== undefined) notes.push(choice.note);
    // Two services, such as my_db and my-db, can lead to one name.
    holders.push({ name: choice.name, project: settings.project ?? null, spec: null, volumes: [] });
  }
  if (problems.length === 0) return { named, notes };
  throw new UsageError(["nothing was changed, because of these names:", ...problems].join("\n  "));
}

/** A file's only service needs no host names, unless services that have left the file still call it. */
function keepReachable(
  deployment: DeploymentRequest,
  holders: readonly Holder[],
): DeploymentRequest {
  const { name, settings, compose } = deployment;
  const { hostNames, expose } = holders.find((holder) => holder.name === name)?.spec ?? {};
  const hasCallers = holders.some(
    (other) =>
      other.name !== name &&
      other.spec?.hostNames &&
      other.project?.name === settings.project?.name,
  );
  // Without `egress`, the file may have asked for no network at all.
  const isAlone = compose?.serviceNames.length === 1 && settings.egress === true;
  if (!(isAlone && hasCallers && hostNames)) return deployment;
  return { ...deployment, settings: { ...settings, hostNames, ...(expose && { expose }) } };
}

function findOrphans([first]: readonly DeploymentRequest[], holders: readonly Holder[]) {
  return holders.flatMap(({ name, project, spec }) => {
    if (spec === null || project === null || project.name !== first?.settings.project?.name)
      return [];
    if (first.compose?.serviceNames.includes(project.service)) return [];
    return `${project.service} is not in the file, and keeps running. \`deployment remove ${name}\` removes it.`;
  });
}

const earlierMembersNote =
  "Some members run an earlier release. So the project is not recorded, services do not find each other by name, " +
  "root file systems are read-only, and images' own health checks are not run.";

type RefusedPlan = Error & { readonly cause: RefusedError };

function isRefusedAsTooNew(error: unknown): error is RefusedPlan {
  const cause = error instanceof Error ? error.cause : null;
  if (!(cause instanceof RefusedError)) return false;
  const { code, detail = "" } = cause.problem;
  return (
    code === "members.behind" ||
    (code === "request.invalid" && /writableRoot|project|unknown field/.test(detail))
  );
}

/** A member of an earlier release does not know that it is behind, and responds with a list of the fields that it has. */
function explainEarlierMembers(error: RefusedPlan): Error {
  if (error.cause.problem.code === "members.behind") return error;
  return new Error(
    "nothing was changed, because this project needs features that a member of an earlier release lacks: " +
      "try again once all members are upgraded",
    { cause: error.cause },
  );
}

/** JSON that earlier releases took has to work during an upgrade too. So this drops what the file did not ask for. */
function forEarlierMembers(deployment: DeploymentRequest): DeploymentRequest {
  const { project, hostNames, expose, writableRoot, ...rest } = deployment.settings;
  const settings: SpecInput = { ...rest, ...(rest.health?.kind === "image" && { health: null }) };
  return { ...deployment, settings };
}
