/**
 * Decides who may upload files without the store's permission: workers upload results, and creators the input of their jobs.
 *
 * They sign the file's CID. There is no nonce, because sending it again only stores the same bytes again.
 */
import type { Rows } from "../../framework/tables.ts";
import { jobTables } from "../jobs/tables.ts";
import { address, recoverSigner, type Signer, signCall } from "../signed.ts";
import { type Domain, typedCall } from "../typedCall.ts";

/** The jobs' table, which is only read here. */
export const jobLookupFields = { jobsBy: jobTables.lookup };

const uploadCall = (cid: string) => ({ route: "POST /api/v1/content", body: { cid }, nonce: 0 });

/** @returns the query for the upload's URL */
export function signUpload(signer: Signer, domain: Domain, cid: string): string {
  const { by, signature } = signCall(signer, domain, uploadCall(cid));
  return new URLSearchParams({ by, signature }).toString();
}

/** @returns the address in the query; null if there is none, or it has no unfinished job as creator or worker */
export function findUploader(
  query: URLSearchParams,
  { jobsBy }: { readonly jobsBy: Rows<unknown> },
): string | null {
  const { success, data: by } = address.safeParse(query.get("by"));
  if (!success) return null;
  const has = (prefix: string) => jobsBy.entries(`${prefix}/${by}/`).next().done !== true;
  return has("held") || has("asks") ? by : null;
}

export function hasSigned(by: string, cid: string, query: URLSearchParams, domain: Domain) {
  return recoverSigner(typedCall(domain, uploadCall(cid)), query.get("signature") ?? "") === by;
}
