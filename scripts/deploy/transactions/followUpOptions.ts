/** Formats the options of a suggested next command: which governance it concerns, and who signs. */
import { withoutSecrets } from "../../../node/src/chain/endpoints/rpc.ts";
import type { ClusterOptions } from "../../clusterAccess/options.ts";
import { defaultDataDir } from "../../lib/arguments.ts";
import { shellWord } from "../../lib/shellWord.ts";
import type { SignerOptions } from "./signer.ts";

type GovernanceOption = Partial<SignerOptions> & { readonly governance?: string };

/** @returns the options to append after a command's own arguments; any API key in the endpoint's URL is left out */
export function formatFollowUpOptions(
  { rpc, dataDir, compose }: Pick<ClusterOptions, "rpc" | "dataDir" | "compose">,
  options: GovernanceOption,
): string {
  const { governance, account, keystore, ledger, trezor, unlocked } = options;
  const isLocal = rpc === undefined;
  const values = {
    "data-dir": isLocal && dataDir !== defaultDataDir ? dataDir : undefined,
    compose: isLocal ? compose : undefined,
    rpc: isLocal ? undefined : withoutSecrets(rpc, new URL(rpc)),
    governance: isLocal ? undefined : governance,
    account,
    keystore,
    unlocked,
  };
  const valueOptions = Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [` --${name} ${shellWord(value)}`],
  );
  return [...valueOptions, ...(ledger ? [" --ledger"] : []), ...(trezor ? [" --trezor"] : [])].join(
    "",
  );
}
