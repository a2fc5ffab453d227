/** Names, seals and checks everything that a command line asks for, before anything changes. */
import { UsageError } from "../../lib/command.ts";
import { fetchHolders, type Holder } from "./compose/holders.ts";
import { chooseName } from "./compose/names.ts";
import { formatNotes } from "./compose/notes.ts";
import type { Cluster } from "./open.ts";
import { type BuiltRequest, buildRequest, requireAccepted } from "./request.ts";
import type { DeploymentRequest } from "./specOptions.ts";

type PrepareOptions = {
  /** `--adopt` or `--no-adopt`. */
  readonly adopt?: boolean | undefined;
  readonly log: (line: string) => void;
};
type Members = Pick<Cluster, "call" | "seal" | "isSameEnv" | "fetchSealingId" | "lookUpImage">;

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
  const { warnings = [] } = named[0]?.compose ?? {};
  const requests = await buildRequests(cluster, named);
  await requireAccepted(cluster, requests);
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
