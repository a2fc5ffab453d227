/** Actions of the machine's host, for tests. The real agent has no such methods. */
import type { Fields } from "../http/fields.ts";
import type { Instance } from "../instance.ts";
import { RefusedRequest } from "../refusal.ts";

const tdxSvnBytes = 16;

/** Replaces the TDX module under the running instance. Later quotes have version 5, and name both modules. */
export function updateTdxModule(instance: Instance, fields: Fields): null {
  const given = fields.bytes("tdx_svn");
  if (given.length < 3 || given.length > tdxSvnBytes) {
    throw new RefusedRequest(
      `invalid value for tdx_svn: expected 3 to ${tdxSvnBytes} bytes of hex, such as 060102`,
    );
  }
  const svn = new Uint8Array(tdxSvnBytes);
  svn.set(given);
  instance.tdxModuleUpdates.push(svn);
  return null;
}
