/** Lists the present and past grants of the role `private`, as `verify` does. */

import { type Diagnosis, doubtful, healthy } from "../diagnoses/diagnosis.ts";
import {
  describeCoverage,
  describeGrant,
  describeTrust,
  findGrantWarnings,
} from "../verify/grants/describeGrants.ts";
import { type GrantSources, listPrivateGrants } from "../verify/grants/listPrivateGrants.ts";

const check = "private grants";

export async function checkGrants(sources: GrantSources): Promise<readonly Diagnosis[]> {
  const list = await listPrivateGrants(sources);
  const [warning] = findGrantWarnings(list);
  return [
    ...list.apps.flatMap(({ appId, grants }) =>
      grants.map((grant) =>
        healthy(
          check,
          [`app ${appId}, ${describeGrant(grant)}`, ...describeTrust(grant)].join("; "),
        ),
      ),
    ),
    warning === undefined
      ? healthy(check, describeCoverage(list))
      : doubtful(check, warning.found, warning.remedy),
    ...list.dropPermits.map((permit) =>
      doubtful(
        "permit to drop data",
        permit,
        "once it is used, run `dstack-cluster permit-drop --withdraw`",
      ),
    ),
  ];
}
