/**
 * Joins the cluster: from the guest agent's first response to a member that serves.
 *
 * Each step creates a part from the parts before it. Clients are served all the while, so the node's state gets each
 * result as soon as it exists.
 *
 * - `connectToGuestAgent` (startup/enclave.ts) derives the key, in tee/own/enclave.ts.
 * - `attestation.prove` (tee/attestation.ts) gets the quote, in tee/own/proveBoot.ts.
 * - `register` (startup/chain.ts) registers the NFT, in runtime/contract/nftRegistration.ts.
 */
import { fillPlaceholders } from "../config/placeholders.ts";
import { anchoringService } from "../runtime/anchoring/leaderRequests.ts";
import { readsService } from "../runtime/contract/memberReads.ts";
import { startDaemons } from "../runtime/hosting/daemons.ts";
import type { MemberServices } from "../runtime/hosting/memberServices.ts";
import type { WritableNodeState } from "../runtime/nodeState.ts";
import { liveService } from "../runtime/report/peerReports.ts";
import { toReadiness } from "../runtime/report/readiness.ts";
import { getHealth } from "../runtime/report/report.ts";
import { secretsService } from "../runtime/secrets/secretExchange.ts";
import { awaitedRecoveryKey } from "../stateMachine/backup/recovery.ts";
import { connectAnchoring } from "./anchoring.ts";
import { startAttestation } from "./attestation.ts";
import { findContract, register, watchContract } from "./chain.ts";
import { prepareForChainOutages } from "./chainOutage.ts";
import type { Clients } from "./clients.ts";
import { monitorClock } from "./clock.ts";
import { connectToGuestAgent, describeMeasuredMismatch, isControlledByHost } from "./enclave.ts";
import { connectServices, createMember } from "./member.ts";
import type { NodeContext } from "./nodeContext.ts";
import { connectToPeers, monitorEndpoints } from "./peers.ts";
import { slowDownRestartLoop } from "./restartLoop.ts";
import { returnEther } from "./returnEther.ts";
import { createRowProver } from "./rowProofs.ts";
import { openSecrets } from "./secrets.ts";
import { exitBadConfiguration, haltStart } from "./startFailure.ts";
import { trackKnowledge } from "./storedView.ts";
import { monitorDiskSpace } from "./timings.ts";

export async function join(
  context: NodeContext,
  clients: Clients,
  nodeState: WritableNodeState,
): Promise<void> {
  const { config, elections } = context;
  const getDiskSpace = monitorDiskSpace(context);

  const enclave = await connectToGuestAgent(context);
  const mismatch = describeMeasuredMismatch(context, enclave);
  if (mismatch !== null) return context.onHalt(exitBadConfiguration, mismatch);
  nodeState.identity = {
    wallet: enclave.wallet.address,
    instanceId: enclave.instanceId,
    endpoint: fillPlaceholders(config.endpoint, enclave),
    composeHash: enclave.composeHash,
    appCompose: enclave.publicAppCompose,
  };
  if (isControlledByHost(context, enclave)) return;

  await slowDownRestartLoop(context);
  const { chain, stored, confirmed, firstAdmission } = await findContract(context, enclave);
  nodeState.chain = chain;

  const secrets = await openSecrets(context, enclave, chain, confirmed, firstAdmission);
  nodeState.secrets = secrets;

  nodeState.hasOpenedSnapshot = true;
  const member = await createMember(context, enclave, chain, secrets);
  const reportStartFinished = member.peerEvents.attesting(enclave.wallet.address);
  const knowledge = trackKnowledge(context, enclave, chain, member, { stored, confirmed });
  const chainWithRoots = { ...chain, readAdmission: secrets.readAdmission };
  const reads = prepareForChainOutages(context, chainWithRoots, member, knowledge);
  const attestation = startAttestation(
    context,
    enclave,
    chainWithRoots,
    member,
    knowledge,
    reads,
    clients.service,
  );
  const { peers, streams } = await connectToPeers(
    context,
    enclave,
    chain,
    attestation,
    member,
    knowledge,
  );

  // Await nothing before `attach`, because the peers' first events may come in the next turn.
  const { admit: admitAnchoredCall, ...anchoring } = connectAnchoring(context, chain, member);
  const links = { streams, proveRow: createRowProver(clients.service, member, anchoring.send) };
  const services = connectServices(context, enclave, chain, member, secrets, clients, links);
  const watch = watchContract(context, chain, member, attestation.verdicts, knowledge, reads);
  member.attach({
    peers,
    refreshView: watch.refresh,
    pollViewFaster: watch.speedUp,
    waitForAnchor: anchoring.waitForAnchor,
    async handleMemberRequest(service, payload, from) {
      if (service === secretsService) return secrets.handleRequest(from, payload);
      if (service === liveService) return Buffer.from(JSON.stringify(clients.service.live()));
      if (service === readsService) return reads.encodeOwn();
      if (service === anchoringService) return await anchoring.handleRequest(payload);
      return await services.handleRequest(service, payload);
    },
  });
  nodeState.member = member;
  nodeState.parts = { services, attestation, watch, elections, getDiskSpace, admitAnchoredCall };
  monitorClock(context, chain, member);
  returnEther(context, enclave, chain, member).catch((error: unknown) => haltStart(context, error));

  async function registerBoot(): Promise<void> {
    // A member that was removed while it ran registers again only after a restart.
    if (member.removal() !== null) return;
    const registered = await register(context, enclave, chain, attestation.prove);
    if (registered === "this-boot") member.onRegistered();
    watch.refresh();
  }
  const registering = confirmed === null ? registerBoot() : watch.firstRead.then(registerBoot);
  if (confirmed === null) await Promise.race([registering, watch.firstOutage]);
  registering.catch((error: unknown) => haltStart(context, error));

  startServiceDaemons(context, services);
  monitorEndpoints(context, member);
  reportStartFinished();
  if (config.backupSchedule === null) return;
  const { runBackupSchedule } = await import("./backupSchedule.ts");
  void runBackupSchedule(context, clients, config.backupSchedule, (change) => {
    nodeState.backupSchedule = { ...nodeState.backupSchedule, ...change };
  });
}

function startServiceDaemons(
  { services, nodeState, log, metrics, signal }: NodeContext,
  { getContext }: MemberServices,
): void {
  startDaemons({
    services,
    getContext,
    failingDaemons: nodeState.failingDaemons,
    isClosed: () =>
      nodeState.member?.replicated.read((_store, _moment, lookup) => lookup(awaitedRecoveryKey)) !=
      null,
    isReady: () => toReadiness(getHealth(nodeState, performance.now())).ok,
    log: log.child({ part: "services" }),
    count: metrics.count,
    signal,
  });
}
