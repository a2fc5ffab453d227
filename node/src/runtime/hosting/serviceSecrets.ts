/** A service's part of the secrets that all members share. */
import type { EffectContext } from "../../framework/service.ts";
import type { SharedSecrets } from "../secrets/sharedSecrets.ts";

/** The path of a secret that dstack derives for a service. */
export const secretPath = (service: string, name: string): string => `service/${service}/${name}`;

/** @param outside runs the node's own code when the service calls into the node */
export function bindSecrets(
  secrets: SharedSecrets,
  service: string,
  outside: <Result>(run: () => Result) => Result,
): Pick<EffectContext, "secret" | "formerSecrets"> {
  return {
    secret: (name) =>
      outside(async () => (await secrets.current(secretPath(service, name))).secret),
    formerSecrets: (name) => outside(() => secrets.former(secretPath(service, name))),
  };
}
