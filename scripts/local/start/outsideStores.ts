/** Names the servers to which a local cluster writes because of a variable, which may be meant for another project. */
import type { Environment } from "../../../node/src/config/values.ts";

const uses = {
  DATABASE_URL: "create tables in",
  IPFS_API_URL: "store files in",
  BACKUP_S3_URL: "write backups to",
} as const;

/** @returns one line for each such variable, without the URL's password and parameters */
export function describeOutsideStores(environment: Environment): readonly string[] {
  return Object.entries(uses).flatMap(([name, use]) => {
    const { [name]: value = "" } = environment;
    if (value === "") return [];
    const url = URL.parse(value);
    const place = url === null ? "its server" : `${url.protocol}//${url.host}${url.pathname}`;
    return [`${name} is set, so the nodes ${use} ${place}`];
  });
}
