/** Checks that no two members run on one machine, whose failure would take both. */
import { type Diagnosis, doubtful } from "./diagnosis.ts";

/** @param members those that have reported their device */
export function checkSharedDevices(
  members: readonly { readonly name: string; readonly deviceId: string }[],
): readonly Diagnosis[] {
  return [...Map.groupBy(members, ({ deviceId }) => deviceId)]
    .filter(([, sharing]) => sharing.length > 1)
    .map(([deviceId, sharing]) => {
      const names = sharing.map(({ name }) => name).toSorted();
      return doubtful(
        "machines",
        `${names.join(", ")} run on the same device, ${deviceId}, so they fail together`,
        "replace all but one by members on other machines; on Phala Cloud, pass --node-id to phala.sh",
      );
    });
}
