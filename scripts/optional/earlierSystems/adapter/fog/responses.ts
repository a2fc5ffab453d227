/** Adds to our responses the field names and formats that only Fog Compute's clients read. */
import { completedStatuses, toLegacyResponse } from "../legacyResponses.ts";

/** Fog Compute expects each list wrapped in an object, with the last segment of the path as the key. */
const wrappedListPath = /^\/api\/(?:scheduler\/(jobs|nodes)|idle-compute\/(devices))$/;
const statuses = { ...completedStatuses, open: "pending" };

/** @returns undefined if the path is not Fog Compute's */
export function toFogResponse(path: string, body: unknown): unknown {
  if (!/^\/api\/(scheduler|idle-compute)\//.test(path)) return undefined;
  const convert = (item: unknown) => toLegacyResponse(path, withDeviceId(item), statuses);
  if (!Array.isArray(body)) return convert(body);
  const name = wrappedListPath.exec(path)?.slice(1).join("");
  return name === undefined ? body.map(convert) : { [name]: body.map(convert), total: body.length };
}

function withDeviceId(item: unknown): unknown {
  const isDevice =
    typeof item === "object" && item !== null && "hoursByDay" in item && "address" in item;
  return isDevice ? { ...item, id: item.address } : item;
}
