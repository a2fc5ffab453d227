/** Executes the requests of `fault`, in the process that runs a rehearsal. */
import { nodeName } from "../../clusterAccess/addresses.ts";
import { ChangeError } from "../../lib/failure.ts";
import { waitUntilStopped } from "../../lib/stopped.ts";
import type { FaultRequest } from "../control/messages.ts";
import type { ProviderSet } from "../network/providerSet.ts";
import type { RehearsalChain } from "./chain.ts";
import type { HostedCvm, HostedCvms } from "./cvms.ts";
import type { Gateway } from "./gateway.ts";
import type { MemberNetwork } from "./memberNetwork.ts";
import type { PhalaConditions } from "./phalaCatalog.ts";
import type { Processes } from "./processes.ts";
import { type FaultOrder, refuseFault } from "./running.ts";

export type Simulation = {
  readonly cvms: HostedCvms;
  readonly processes: Processes;
  readonly network: MemberNetwork;
  readonly gateway: Gateway;
  readonly chain: RehearsalChain;
  readonly rpcProviders: ProviderSet;
  /** null if VMMs are simulated. */
  readonly cloud: PhalaConditions | null;
};

type RequestOfKind<Kind> = Extract<FaultRequest, { readonly kind: Kind }>;

/** @returns a description of what was done. @throws ChangeError */
export async function injectFault(
  simulation: Simulation,
  { request, members }: FaultOrder,
): Promise<string> {
  const { cvms, processes, network, rpcProviders } = simulation;
  if (request.kind === "provider")
    return rpcProviders.set(request.number, request.behaviour, request.only);
  if (request.kind === "part-fault") return await applyToCluster(simulation, request);
  if (request.kind !== "node-fault") return await network.applyFault(request, members);
  const cvm = cvms.all.find(({ id }) => members[id] === request.number);
  if (cvm === undefined || simulation.cloud?.deadHosts.has(cvm.machine))
    throw noCvmError(nodeName(request.number));
  return await applyToCvm(processes, cvm, request);
}

export function noCvmError(member: string): ChangeError {
  return new ChangeError(
    `${member} has no CVM: replace it with \`deploy\`, or recover the cluster`,
  );
}

/** To kill a member is to cut its CVM's power, so its next start needs the KMS, and with it the chain. */
async function applyToCvm(
  processes: Processes,
  cvm: HostedCvm,
  { act, number }: RequestOfKind<"node-fault">,
): Promise<string> {
  const name = nodeName(number);
  if (act === "clone" || act === "end-clone") return refuseFault("clone a CVM");
  await cvm.settle();
  const pid = processes.findPid(cvm.processName);
  if (act === "start") {
    if (pid !== null) return `${name} is already running`;
    cvm.start();
    await cvm.settle();
    if (cvm.bootError === "") return `${name} started`;
    throw new ChangeError(
      `${name} does not boot: ${cvm.bootError}. A CVM needs the KMS, which needs the chain`,
    );
  }
  if (act === "kill") {
    if (pid !== null) processes.signal(cvm.processName, "SIGKILL");
    cvm.stop();
    await cvm.settle();
    return `${name} killed`;
  }
  if (pid === null) return `${name} is not running`;
  processes.signal(cvm.processName, act === "pause" ? "SIGSTOP" : "SIGCONT");
  if (act === "resume") return `${name} resumed`;
  await waitUntilStopped(pid);
  return `${name} paused`;
}

async function applyToCluster(
  { chain, cvms, gateway, network, rpcProviders }: Simulation,
  { act }: RequestOfKind<"part-fault">,
): Promise<string> {
  switch (act) {
    case "stop-chain":
      await chain.stop();
      return "chain stopped";
    case "start-chain":
      await chain.start();
      return "chain started";
    case "stop-agents":
    case "start-agents":
      return refuseFault("stop a guest agent without its CVM");
    case "let-go":
      rpcProviders.heal();
      network.heal();
      for (const { domain } of cvms.all) gateway.start(domain);
      return "no network or RPC faults remain";
  }
}
