/** The route that shows which code may read private state, or could earlier. Grants are public on the chain, so it needs no login. */
import { privateRole } from "../../stateMachine/etcd/reservedNames.ts";
import { readGrantRecord } from "../../stateMachine/private/grants.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import type { AppOptions, Endpoint } from "./endpoint.ts";

export const grantRoutes: readonly Endpoint[] = [
  {
    method: "GET",
    path: "/@cluster/private/grants",
    about:
      "the present grants of the role `private`, and the members' record of all that they have honoured; needs no login",
    handle: describeGrants,
  },
];

async function describeGrants({ service }: AppOptions): Promise<HttpResponse> {
  service.requireOpen?.();
  // A local read would let a host hide a grant by cutting this member off.
  const record = await service.store.read("linearizable", readGrantRecord);
  const { status, contract } = service.live();
  const present = (contract?.grants ?? []).flatMap(({ user, role }) =>
    role === privateRole ? user : [],
  );
  return jsonResponse({
    contract: status.chain.contract,
    present: [...new Set(present)],
    ...record,
  });
}
