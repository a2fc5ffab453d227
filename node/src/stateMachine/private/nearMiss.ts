/**
 * Many programs change the prefix that they are given: Kubernetes and Vault put a slash before it, and others put it below a
 * folder of their own. Their keys would look private, and be ordinary ones. So an app cannot put such a key. It can still read
 * and delete those that it has stored with an earlier release.
 */
import { type Bytes, hasPrefix } from "../../store/bytes.ts";
import { EtcdError } from "../etcd/errors.ts";
import { findAppPrefix } from "../etcd/rights.ts";

/** The end of an app's prefix, with any separators, in any case, and also with 0x before the app ID. */
const prefixEndPattern = /private[^a-z0-9]{1,8}apps?[^a-z0-9]{1,8}(?:0x)?([0-9a-f]{40})/gi;

/** @throws EtcdError nearlyPrivate */
export function refuseNearMiss(caller: string | null, key: Bytes): void {
  const prefix = caller === null ? null : findAppPrefix(caller);
  if (prefix === null || hasPrefix(key, prefix)) return;
  for (const [, appId = ""] of key.matchAll(prefixEndPattern)) {
    if (prefix.endsWith(`/${appId.toLowerCase()}/`)) throw new EtcdError("nearlyPrivate");
  }
}
