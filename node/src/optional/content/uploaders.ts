/**
 * Decides who may upload files without write permission in the store: workers may upload results, and creators may
 * upload the inputs of their jobs.
 *
 * The uploader signs the file's CID. There is no nonce, because replaying an upload only stores the same bytes again.
 */
import type { Rows } from "../../framework/tables.ts";
import { address, recoverSigner, type Signer, signCall } from "../../services/signed.ts";
import { type Domain, typedCall } from "../../services/typedCall.ts";
import { jobTables } from "../jobs/tables.ts";

/** The jobs service's index of jobs, and the workers. Both are only read here. */
export const jobLookupFields = { jobsBy: jobTables.lookup, workers: jobTables.workers };

/** The stored key prefixes under which the index lists jobs. */
const byWorkerPrefix = "held";
const byCreatorPrefix = "asks";

const uploadCall = (cid: string) => ({ route: "POST /api/v1/content", body: { cid }, nonce: 0 });

/** @returns the query for the upload's URL */
export function signUpload(signer: Signer, domain: Domain, cid: string): string {
  const { by, signature } = signCall(signer, domain, uploadCall(cid));
  return new URLSearchParams({ by, signature }).toString();
}

/** @returns the address in the query; null if there is none, or it has no unfinished job as creator or worker */
export function findUploader(
  query: URLSearchParams,
  { jobsBy: jobIndex }: { readonly jobsBy: Rows<unknown> },
): string | null {
  const { success, data: uploader } = address.safeParse(query.get("by"));
  if (!success) return null;
  const hasIndexedJob = (prefix: string) =>
    jobIndex.entries(`${prefix}/${uploader}/`).next().done !== true;
  return hasIndexedJob(byWorkerPrefix) || hasIndexedJob(byCreatorPrefix) ? uploader : null;
}

export function hasSigned(uploader: string, cid: string, query: URLSearchParams, domain: Domain) {
  return (
    recoverSigner(typedCall(domain, uploadCall(cid)), query.get("signature") ?? "") === uploader
  );
}
