/** A folder in memory begins empty, and so hides the files that the image has there. This finds such folders. */
import { posix } from "node:path";
import { isBelow } from "../files.ts";
import type { Container } from "./containers.ts";
import type { Engine } from "./engine.ts";

const blockBytes = 512;
/** Enough for the mount points that may come before the image's first file. */
const headBytes = 65_536;
/** The tar types of files, links and folders. Other types only describe the next entry. */
const entryTypes = ["0", "1", "2", "5"];

/** @returns a note for the replica's owner; null if nothing is hidden, or if the engine does not tell */
export async function describeHiddenFiles(
  engine: Engine,
  { id, tmpfsPaths, mountPaths }: Pick<Container, "id" | "tmpfsPaths" | "mountPaths">,
): Promise<string | null> {
  const mounts = [...tmpfsPaths, ...mountPaths];
  const isMounted = (path: string, folder: string) =>
    mounts.some(
      (mount) =>
        isBelow(mount, folder) && (mount === path || isBelow(mount, path) || isBelow(path, mount)),
    );
  const hiding: string[] = [];
  for (const folder of tmpfsPaths) {
    // An engine's archive shows what is beneath a tmpfs mount.
    const options = { query: { path: folder }, stopsEarly: true };
    const archive = await engine
      .bytes("GET", `/containers/${id}/archive`, options, headBytes)
      .catch(() => Buffer.alloc(0));
    const paths = listEntries(archive).map((name) => posix.resolve(posix.dirname(folder), name));
    if (paths.some((path) => path !== folder && !isMounted(path, folder))) hiding.push(folder);
  }
  if (hiding.length === 0) return null;
  return `an empty folder in memory hides the image's files in ${hiding.join(", ")}; a volume there would begin with them`;
}

function listEntries(tar: Buffer): readonly string[] {
  const names: string[] = [];
  for (let offset = 0; offset + blockBytes <= tar.length;) {
    const readField = (start: number, length: number) =>
      tar.toString("utf8", offset + start, offset + start + length).split("\0")[0] ?? "";
    if (entryTypes.includes(readField(156, 1)))
      names.push(posix.join(readField(345, 155), readField(0, 100)));
    const size = Math.max(0, Number.parseInt(readField(124, 12), 8) || 0);
    offset += blockBytes * (1 + Math.ceil(size / blockBytes));
  }
  return names;
}
