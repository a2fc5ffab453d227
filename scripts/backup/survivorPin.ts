/** Verifies the node that `backup --last-signed` asks. `verify` has no pin for it once a recovery has ended its membership. */
import { UsageError } from "../lib/command.ts";
import { openContract } from "../verify/contract.ts";
import { findLocalDefaults, loadTrust, resolveVerifyTarget } from "../verify/findTarget.ts";
import { verifyEnclave } from "../verify/verifyEnclave.ts";
import { localVerifyOptions } from "../verify/verifyOptions.ts";
import type { BackupOptions } from "./cli.ts";

/** @returns the options with the node's pin, if they name a contract to verify it against */
export async function withVerifiedPin(given: BackupOptions): Promise<BackupOptions> {
  const { url, rpc, contract: target, root, dataDir, compose } = given;
  if (target === undefined) return given;
  if (url === undefined || rpc === undefined || given.pin !== undefined)
    throw new UsageError(
      "--last-signed with --contract verifies one node: expected --url and --rpc, and no --pin",
    );
  const { root: _developmentRoot, ...defaults } = localVerifyOptions();
  const options = {
    ...defaults,
    ...(root && { root }),
    dataDir,
    compose,
    contract: target,
    rpc: [rpc],
  };
  const local = await findLocalDefaults(options);
  const { endpoints } = await resolveVerifyTarget(options, local);
  const contract = openContract(endpoints, target, 1);
  const pin = await verifyEnclave({ url }, { options, contract, trust: loadTrust(options, local) });
  return { ...given, pin };
}
