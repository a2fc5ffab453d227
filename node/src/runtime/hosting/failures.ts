/**
 * What the operator learns about a failed timer or effect. An error's text may quote rows, so it is withheld for a
 * service that has private tables.
 */
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";

const messageLengthMax = 500;

export function describeFailure(service: Pick<AnyService, "fields">, error: unknown): string {
  if (hasPrivateFields(service))
    return "the error is hidden, because the service has private tables";
  return getErrorMessage(error).slice(0, messageLengthMax).toWellFormed();
}

function hasPrivateFields({ fields }: Pick<AnyService, "fields">): boolean {
  return Object.values(fields).some(({ options }) => "private" in options && options.private);
}
