import { ClusterError } from "../../node/src/errors.ts";

/** Returns the reason of a rejected promise, or the fault if it is one of the project's own errors. */
export async function catchFault(refused: Promise<unknown>): Promise<unknown> {
  const error = await refused.then(
    () => "accepted",
    (reason: unknown) => reason,
  );
  return error instanceof ClusterError ? error.fault : error;
}
