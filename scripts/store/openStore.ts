/** Connects to the store that a command's options name, and signs in. */

import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { findMembers } from "../clusterAccess/find.ts";
import {
  getNamedMembers,
  type LocalOptions,
  requireHttpsForPin,
} from "../clusterAccess/options.ts";
import { UsageError } from "../lib/command.ts";
import { openContract } from "../verify/contract.ts";
import type { MemberVerdict } from "../verify/examine.ts";
import { localVerifyOptions } from "../verify/verifyOptions.ts";
import { examineCluster } from "../verify/verifyTarget.ts";
import { type Access, type Etcd, type Member, openEtcd } from "./etcd.ts";
import type { StoreAccessOptions } from "./storeAccess.ts";

export async function withStore<Result>(
  options: StoreAccessOptions,
  use: (etcd: Etcd) => Promise<Result>,
): Promise<Result> {
  const etcd = await openEtcd(await resolveAccess(options));
  try {
    return await use(etcd);
  } finally {
    etcd.close();
  }
}

type FindPin = (member: MemberVerdict) => string | null;

/** @param findPin decides which members of the local cluster are trusted; by default those that pass `verify` */
export async function resolveAccess(
  options: StoreAccessOptions,
  findPin: FindPin = ({ pin }) => pin,
): Promise<Access> {
  const { user, dataDir, compose, token, pin, cacert, cert, key } = options;
  const { ETCDCTL_PASSWORD: password } = process.env;
  if (user !== undefined && password === undefined) {
    throw new UsageError(`--user ${user}: expected the password in ETCDCTL_PASSWORD`);
  }
  const urls = await findMembers(options);
  requireHttpsForPin(urls, pin);
  const needsPins = getNamedMembers(options) === undefined && pin === undefined;
  const [first, ...others] =
    needsPins && urls.some((url) => url.startsWith("https:"))
      ? await findVerifiedMembers(urls, { dataDir, compose }, findPin)
      : urls.map((url) => ({ url, pin: pin ?? null }));
  if (first === undefined) {
    throw new Error(`no member passes \`dstack-cluster verify --root dev\`: ${urls.join(", ")}`);
  }
  return {
    token,
    cacert,
    cert,
    key,
    ...first,
    others,
    user: user === undefined ? null : { name: user, password: password ?? "" },
  };
}

/** The local cluster's members that pass `verify`, with their TLS keys. A node has a new key after each start. */
async function findVerifiedMembers(
  urls: readonly string[],
  local: LocalOptions,
  findPin: FindPin,
): Promise<readonly Member[]> {
  // A majority of the providers is enough, as for `connect`.
  const { verdict } = await examineCluster(
    { ...localVerifyOptions(), ...local },
    {
      acceptsUnreadElections: true,
      openContract: ({ endpoints, contract }) =>
        openContract(endpoints, contract, quorumSize(endpoints.length)),
    },
  );
  return urls.flatMap((url) => {
    const pin = verdict.members
      .filter(({ endpoint }) => endpoint === url)
      .map(findPin)
      .find((found) => found !== null);
    return pin === undefined ? [] : [{ url, pin }];
  });
}
