/** Refuses a release in which a service could not use its data. The members would keep the data, but refuse the calls. */
import type { Config } from "../../../node/src/config/config.ts";
import { toSchemaId } from "../../../node/src/framework/declaredFields.ts";
import { toPublicKey } from "../../../node/src/stateMachine/owners/layout.ts";
import { isPrivateKey } from "../../../node/src/store/privateKeys.ts";
import type { Release } from "../../release/records.ts";
import { type Inspection, inspectServices } from "./inspectServices.ts";
import type { Findings } from "./overriddenValues.ts";

type Declared = Inspection["services"][number];
export type ServiceChange = {
  readonly from: Release;
  readonly to: Release;
  readonly isGoingBack: boolean;
};

export async function checkServiceChange(
  config: Config,
  change: ServiceChange,
  record: string,
): Promise<Findings> {
  const inspect = (release: Release) => inspectServices(config, release, record);
  const [before, after] = await Promise.all([inspect(change.from), inspect(change.to)]);
  if ("failure" in after) return { refusals: [after.failure], warnings: [] };
  // The new release may be the repair. If it does not fit the data, the members refuse its calls and keep the rows.
  if ("failure" in before) {
    const warning = `the changes of the service's tables are not checked, because ${before.failure}`;
    return { refusals: [], warnings: [warning] };
  }
  const refusals = after.services.flatMap((service) => {
    const former = before.services.find(({ name }) => name === service.name);
    const problems = former === undefined ? [] : listProblems(former, service, change);
    return problems.map((problem) => `release ${change.to.version} of ${service.name} ${problem}`);
  });
  return { refusals, warnings: [] };
}

export function listProblems(
  before: Declared,
  after: Declared,
  change: ServiceChange,
): readonly string[] {
  const isPrivate = ({ keys }: Declared) => keys.some(([, key]) => isPrivateKey(key));
  if (isPrivate(before) && !isPrivate(after))
    return [
      "has no private table, but a private service stays private: make a new release that keeps one",
    ];
  const formerKeys = new Map(before.keys);
  return after.keys.flatMap(([name, key]) => {
    const formerKey = formerKeys.get(name) ?? key;
    if (formerKey !== key && formerKey !== toPublicKey(key))
      return `would not find the rows of ${name}, which are in ${formerKey}: keep its kind and its options key and private, or give it a new name`;
    if (formerKey !== key && change.from.service?.packageHash !== change.to.service?.packageHash)
      return `makes ${name} private, and also changes the package dstack-cluster: ship the package first, in a release of its own`;
    // After going back, only the rows that have the field are refused. In a private service, that would hold up all calls.
    if (change.isGoingBack && !isPrivate(after)) return [];
    const removed = listRemovedFields(before, after, toPublicKey(key)).join(", ");
    return removed === ""
      ? []
      : `no longer declares ${removed} in ${name}, so it could not change the rows that have it: make a new release that keeps it as optional`;
  });
}

function listRemovedFields(
  before: Declared,
  after: Declared,
  publicKey: string,
): readonly string[] {
  const find = ({ formats }: Declared) =>
    formats.find((format) => toSchemaId(format) === `${format.kind} ${publicKey}`);
  const listFields = (declared: Declared) =>
    new Set(
      find(declared)?.paths?.map((path) =>
        path
          .replaceAll(/\/\d+(?=\/)/g, "")
          .slice(1)
          .replaceAll("/", "."),
      ),
    );
  return find(after)?.hasUpgrade ? [] : [...listFields(before).difference(listFields(after))];
}
