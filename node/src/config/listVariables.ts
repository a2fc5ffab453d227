/**
 * The variables that take a list. A node reads only commas, and refuses other separators, so that nodes and verifiers of
 * all releases find the same entries in a measured file. The commands that write that file convert the other forms.
 */
import { splitList, splitUrls } from "../lib/list.ts";

const splitters: Readonly<Record<string, (value: string) => readonly string[]>> = {
  RPC_URLS: splitUrls,
  REPUTATION_RPC_URLS: splitUrls,
  RPC_KEYS: splitList,
  SHARED_PORTS: splitList,
  TCB_POLICY: splitList,
  TRUSTED_PROXIES: splitList,
  PROXY_PROTOCOL_FROM: splitList,
  SERVICES_ON: splitList,
  SERVICES_OFF: splitList,
  ACCEPT_DATA_LOSS: splitList,
  BACKUP_RECIPIENTS: splitList,
  PRIVATE_BACKUP_RECIPIENTS: splitList,
  PRIVATE_BACKUP_SIGNERS: splitList,
  // The blank between a method and its path separates no entries.
  PUBLIC_ROUTES: (value) => splitList(value).join().replaceAll(",/", " /").split(","),
  // Nodes read a JSON array here.
  CORS_ORIGINS: (value) => (value.startsWith("[") ? [value] : splitList(value)),
};

/** A value that nodes read correctly keeps its bytes, because the compose hash depends on them. */
export function withCommas(name: string, value: string): string {
  const list = splitters[name]?.(value).join() ?? "";
  const asNodesRead = value.split(",").map((entry) => entry.trim());
  return list === "" || list === asNodesRead.join() ? value : list;
}
