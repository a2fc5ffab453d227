/** Asks the provider, the chain and the members for their state. Whatever fails or is late is noted in its place. */
import { get } from "../../clusterAccess/request.ts";
import {
  type Address,
  type Deployment,
  memberName,
  readDeployment,
} from "../../deploymentState/deployment.ts";
import { resolveEnvironment } from "../../deploymentState/files.ts";
import { describeError } from "../../lib/failure.ts";
import { openContract } from "../../verify/contract.ts";
import { listMemberAddresses } from "../cvms/memberAddresses.ts";
import { buildMemberUrl } from "../cvms/memberEnvironment.ts";
import type { Cvm } from "../cvms/provider.ts";
import { limitLength, parseIfJson } from "./exchanges.ts";
import type { Recorder } from "./recorder.ts";

type Collection = {
  readonly recorder: Recorder;
  readonly deployment: Deployment;
  readonly contract: Address;
  /** The members' states, by their URLs. */
  readonly members: Map<string, Promise<object>>;
  attempt(read: () => Promise<unknown>): Promise<unknown>;
};

const partLengthMax = 64 * 1_024;
const collectMsMax = 10_000;

/** Stops the run. It never rejects, and a second call returns the result of the first. */
export function collectState(recorder: Recorder, timeoutMs = collectMsMax): Promise<object> {
  recorder.isStopped = true;
  recorder.state ??= collect(recorder, timeoutMs).catch((error: unknown) => ({
    cvms: toNote(error),
  }));
  return recorder.state;
}

async function collect(recorder: Recorder, timeoutMs: number): Promise<object> {
  const deployment = await readDeployment(recorder.dir);
  if (deployment?.contract == null) return { cvms: [], members: [] };
  const deadline = Promise.withResolvers<object>();
  const timer = setTimeout(
    () => deadline.resolve(toNote(`no response in ${timeoutMs} ms`)),
    timeoutMs,
  );
  const attempt: Collection["attempt"] = (read) =>
    Promise.race([read().catch(toNote), deadline.promise]);
  const collection: Collection = {
    recorder,
    deployment,
    contract: deployment.contract,
    members: new Map(),
    attempt,
  };
  for (const [name, { url }] of listMemberAddresses(recorder.dir, deployment))
    addMember(collection, name, url);
  const [cvms, roster] = await Promise.all([
    collectCvms(collection),
    attempt(() => collectRoster(collection)),
    ...Object.entries(deployment.instances).map(([name, id]) =>
      attempt(() => addInstance(collection, name, id)),
    ),
  ]);
  const members = await Promise.all(collection.members.values());
  clearTimeout(timer);
  return { cvms, roster, members };
}

async function collectCvms(collection: Collection): Promise<unknown> {
  const { recorder, deployment, contract, attempt } = collection;
  const { provider } = recorder;
  if (provider === null) return toNote("this run has not opened a provider");
  const placed = Object.entries(deployment.hosting?.members ?? {});
  const cvms = await attempt(() => provider.listCvms(contract));
  if (!Array.isArray(cvms)) return cvms;
  return await Promise.all(
    cvms.map(async (cvm: Cvm) => {
      const [member] = placed.find(([, place]) => place.cvm === cvm.id) ?? [];
      const { instanceId, gateway } = cvm;
      const [bootLog, measuredFile] = await Promise.all([
        attemptPart(collection, () => provider.fetchBootLog(cvm)),
        attemptPart(collection, () => provider.fetchFile(cvm)),
        member && instanceId && attempt(() => addInstance(collection, member, instanceId, gateway)),
      ]);
      return { member, ...cvm, bootLog, measuredFile };
    }),
  );
}

async function collectRoster(collection: Collection): Promise<unknown> {
  const { recorder, deployment, contract } = collection;
  const views = [...recorder.endpoints.values()].map((rpc) => openContract([rpc], contract).read());
  const { members, pending } = await Promise.any(views);
  return [...members, ...pending].map(({ id: wallet, endpoint }) => {
    addMember(collection, memberName(deployment.members, wallet), endpoint);
    return { wallet, endpoint };
  });
}

/** Finds a member that may not have registered yet. */
async function addInstance(
  collection: Collection,
  name: string,
  instanceId: string,
  gateway: string | null = null,
): Promise<void> {
  const { recorder, deployment, contract } = collection;
  const variables = await resolveEnvironment(recorder.dir, name, deployment.gateway);
  const domain = gateway?.split(":")[0];
  addMember(
    collection,
    name,
    buildMemberUrl(
      { ...variables, ...(domain && { GATEWAY_DOMAIN: domain }) },
      contract,
      instanceId,
    ),
  );
}

function addMember(collection: Collection, name: string | null, url: string): void {
  if (collection.members.has(url)) return;
  const ask = (path: string) =>
    attemptPart(collection, async () =>
      parseIfJson((await get(new URL(path, url), collectMsMax)).text),
    );
  const responses = Promise.all([ask("/status"), ask("/health?verbose")]);
  collection.members.set(
    url,
    responses.then(([status, health]) => ({ name, url, status, health })),
  );
}

function attemptPart(
  { attempt, recorder }: Collection,
  read: () => Promise<unknown>,
): Promise<unknown> {
  return attempt(async () =>
    limitLength(recorder.secrets.removeFields(await read()), partLengthMax),
  );
}

export function toNote(error: unknown): { readonly unavailable: string } {
  return {
    unavailable: describeError(
      error instanceof AggregateError ? (error.errors[0] ?? error) : error,
    ),
  };
}
