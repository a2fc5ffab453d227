/** The steps of `backup --check` that need more than the file. Each is skipped if no member or chain can be asked. */
import type { SealProblem } from "../../node/src/runtime/backup/sealCheck.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { findContract } from "../clusterAccess/find.ts";
import { getNamedMembers } from "../clusterAccess/options.ts";
import { describeError } from "../lib/failure.ts";
import { type Access, openEtcd } from "../store/etcd.ts";
import { resolveAccess } from "../store/openStore.ts";
import { findEnclavePin } from "../verify/survivors.ts";
import { localVerifyOptions } from "../verify/verifyOptions.ts";
import { examineCluster } from "../verify/verifyTarget.ts";
import type { BackupSource } from "./backupFile.ts";
import type { BackupOptions } from "./cli.ts";
import { planRecovery, RecoveryRefusal, RecoveryUnsupported } from "./planRecovery.ts";
import { trySeal } from "./trySeal.ts";

type Outcome = { readonly result: "ok" | "failed" | "skipped"; readonly detail: string };
type SealOutcome = Outcome & { readonly problem?: SealProblem };

const callTimeoutMs = 10_000;
const silenceMsMax = 1_000;
const urlRemedy = "name a member or a sidecar with --url";

export async function checkSeal(
  source: BackupSource,
  options: BackupOptions,
): Promise<SealOutcome> {
  if (source.sealed === undefined && source.header.endorsement === undefined)
    return { result: "skipped", detail: "the backup has no private state and no endorsement" };
  try {
    const etcd = await openEtcd(await findMembers(options));
    const { problem, text: detail } = await trySeal(etcd, source).finally(etcd.close);
    return problem === null ? { result: "ok", detail } : { result: "failed", detail, problem };
  } catch (error) {
    const reason = describeError(error);
    return { result: "skipped", detail: `the seal was not tried: ${printable(reason)}` };
  }
}

/** Only an enclave's response counts, but it need not have a quorum. */
async function findMembers({
  user: _user,
  token: _token,
  ...options
}: BackupOptions): Promise<Access> {
  const { roster, rpc, contract, root, dataDir, compose } = options;
  if (getNamedMembers(options) !== undefined || (roster ?? rpc) === undefined)
    return await resolveAccess(options, findEnclavePin);
  if (rpc === undefined || contract === undefined) throw new Error(urlRemedy);
  const { root: _developmentRoot, ...defaults } = localVerifyOptions();
  const { verdict } = await examineCluster(
    { ...defaults, ...(root && { root }), dataDir, compose, contract, rpc: [rpc] },
    { isSufficient: () => true, silenceMsMax },
  );
  const [first, ...others] = verdict.members
    .map((member) => ({ url: member.endpoint, pin: findEnclavePin(member) }))
    .filter(({ pin }) => pin !== null);
  if (first === undefined)
    throw new Error(`no member with attested TLS passes \`dstack-cluster verify\`; ${urlRemedy}`);
  const { cert, key } = options;
  return { ...first, others, cert, key, user: null };
}

/** A running member may have former keys, so only the contract shows what new members could open. */
export async function checkRecovery(
  source: BackupSource,
  { roster, rpc, contract, dataDir, compose }: BackupOptions,
  seal: SealOutcome,
): Promise<Outcome> {
  if (roster !== undefined)
    return { result: "skipped", detail: "this needs --rpc and --contract in place of --roster" };
  try {
    const chain = { ...(rpc && { rpc }), ...(contract && { contract }) };
    const found = await findContract({ dataDir, compose, ...chain }, callTimeoutMs);
    await planRecovery(found.rpc, found.contract, source);
  } catch (error) {
    const isRefused = error instanceof RecoveryRefusal && !(error instanceof RecoveryUnsupported);
    const result = isRefused ? "failed" : "skipped";
    return { result, detail: printable(describeError(error)) };
  }
  const details = {
    ok: "the owner can recover the cluster from this file",
    failed: "members with these keys would refuse the file",
    skipped: "the contract allows a recovery from this file, but no member has tried its seal",
  };
  return { result: seal.result, detail: details[seal.result] };
}
