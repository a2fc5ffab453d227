/** The shape of JSON values: which fields they have, and of which types. */

/** The types that were seen at each path, such as `"[].taken.cpu": "number"` or `"worker": "null string"`. */
export type Shape = Record<string, string>;

/** Addresses, hashes, dates and numbers are keys of maps, and not names of fields. */
const mapKeyPattern = /^\d|^[0-9a-f]{16,}$/;

/** Maps whose keys depend on what has happened, such as the kinds of messages that were sent. */
const mapPathPattern = /\.(sent|received|refusals)$/;

export function addToShape(shape: Shape, value: unknown, path = ""): void {
  const type = value === null ? "null" : Array.isArray(value) ? "array" : typeof value;
  shape[path] = [...new Set([...listTypes(shape, path), type])].sort().join(" ");
  if (Array.isArray(value)) for (const item of value) addToShape(shape, item, `${path}[]`);
  else if (type === "object") {
    for (const [name, field] of Object.entries(value as object)) {
      const isKey = mapKeyPattern.test(name) || mapPathPattern.test(path);
      addToShape(shape, field, `${path}.${isKey ? "*" : name}`);
    }
  }
}

/** Lists the fields of `released` that are missing or have another type. Their own fields are not listed too. */
export function findShapeChanges(released: Shape, current: Shape): readonly string[] {
  const changedPaths = Object.keys(released).filter((path) => {
    if (current[path] === undefined) return true;
    // The type of a field that was always null is unknown.
    return released[path] !== "null" && withoutNull(released, path) !== withoutNull(current, path);
  });
  const isInside = (path: string, outer: string) =>
    path.startsWith(`${outer}.`) || path.startsWith(`${outer}[`);
  return changedPaths
    .filter((path) => !changedPaths.some((outer) => isInside(path, outer)))
    .map((path) => `response${path} was ${released[path]}, is ${current[path] ?? "missing"}`);
}

const listTypes = (shape: Shape, path: string) => shape[path]?.split(" ") ?? [];
const withoutNull = (shape: Shape, path: string) =>
  listTypes(shape, path)
    .filter((type) => type !== "null")
    .join(" ");
