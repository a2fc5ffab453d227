/** Turns a service's `volumes`, `tmpfs`, `configs` and `secrets` into volumes, folders in memory and travelling files. */
import { hash, randomUUID } from "node:crypto";
import { statSync } from "node:fs";
import { isAbsolute, posix } from "node:path";
import { describeError } from "../../../lib/failure.ts";
import {
  looksSecret,
  readLocalFiles,
  type TravellingFile,
  toFile,
  toSecret,
} from "./localFiles.ts";
import { needsPrivileges } from "./otherKeys.ts";
import type { ComposeFile, Findings, Service } from "./schema.ts";

type Mount = NonNullable<Service["volumes"]>[number];

export function readMounts(file: ComposeFile, name: string, service: Service, findings: Findings) {
  const mounts = (service.volumes ?? []).map((mount) => ({
    ...mount,
    target: toContainerPath(mount.target),
  }));
  const ofType = (type: string) => mounts.filter((mount) => mount.type === type);
  for (const { type, target } of mounts) {
    if (["bind", "volume", "tmpfs"].includes(type)) continue;
    findings.refuse("volumes", `${target} has the type ${type}. Use bind, volume or tmpfs`);
  }
  // A mount inside another one hides what the outer one has there, so the outer one comes first.
  const travelling = [
    ...ofType("bind").map((mount) => readBindMount(mount, findings)),
    ...readReferences("configs", file, service, findings),
    ...readReferences("secrets", file, service, findings),
  ].sort(([a], [b]) => (a?.entry.path.length ?? 0) - (b?.entry.path.length ?? 0));
  const volumes = ofType("volume").map((mount) => toVolume(file, name, mount, findings));
  const inMemory = [
    ...(service.tmpfs ?? []).map((text) => parseTmpfs(text, findings)),
    ...ofType("tmpfs").map(({ target }) => ({ path: target, isExecutable: false })),
  ];
  const files = [...volumes, ...inMemory].reduce(
    hideMountedFiles,
    travelling.reduce((outer, inner) => [...hideBelow(outer, inner[0]?.entry.path), ...inner], []),
  );
  return {
    volumes,
    writable: inMemory.flatMap(({ path, isExecutable }) => (isExecutable ? [] : path)),
    executable: inMemory.flatMap(({ path, isExecutable }) => (isExecutable ? path : [])),
    files: files.map(({ entry }) => entry),
    secretFiles: Object.fromEntries(
      files.flatMap(({ entry, secret }) => (secret === undefined ? [] : [[entry.path, secret]])),
    ),
  };
}

const toContainerPath = (path: string): string => posix.resolve("/", path);

function hideBelow(files: readonly TravellingFile[], mountPath: string | undefined) {
  if (mountPath === undefined) return files;
  return files.filter(({ entry }) => !`${entry.path}/`.startsWith(`${mountPath}/`));
}

/** A writable folder hides what a travelling folder around it has there, but not a file that is mounted into it. */
function hideMountedFiles(files: readonly TravellingFile[], { path }: { readonly path: string }) {
  const isInFolder = files.some(
    ({ entry }) => entry.kind === "folder" && path.startsWith(`${entry.path}/`),
  );
  return isInFolder ? hideBelow(files, path) : files;
}

function readBindMount(
  { source = "", target, read_only: isReadOnly = false }: Mount,
  findings: Findings,
): readonly TravellingFile[] {
  return refuseOnError("volumes", findings, () => {
    requireCopyable(source);
    const stats = statSync(source, { throwIfNoEntry: false });
    // Docker creates a folder where a bind mount's source is missing.
    if (!isReadOnly && (stats === undefined || stats.isDirectory())) {
      throw new Error(
        `${source} is a writable folder of this machine, which members do not have. ` +
          "Add :ro to send a copy, or use a named volume for data",
      );
    }
    if (stats === undefined)
      throw new Error(`${source} does not exist. Create it, or remove the mount`);
    const files = readLocalFiles(source, target);
    if (!isReadOnly) findings.note(`${target} is a read-only copy, although its mount has no :ro`);
    return files;
  });
}

/** @throws Error if a copy of the path cannot do what the original does */
function requireCopyable(source: string): void {
  if (/\/(dstack|tappd)\.sock$/.test(source)) {
    throw new Error(
      `${source} gives out the member's own keys, a privilege that no replica gets. ` +
        "Get quotes and secrets from /run/dstack-cluster/member.sock instead",
    );
  }
  if (/^\/((proc|sys|dev)(\/|$)|$)|\/docker\.sock$/.test(source)) {
    throw new Error(`to mount ${source}, ${needsPrivileges}`);
  }
  if (!isAbsolute(source)) throw new Error(`expected an absolute path, got ${source}`);
}

function readReferences(
  section: "configs" | "secrets",
  file: ComposeFile,
  service: Service,
  findings: Findings,
): readonly (readonly TravellingFile[])[] {
  const isSecret = section === "secrets";
  return (service[section] ?? []).map(({ source, target = source, mode }) =>
    refuseOnError(`${section}.${source}`, findings, () => {
      const path = posix.resolve(isSecret ? "/run/secrets" : "/", target);
      const isExecutable = mode === undefined ? undefined : (mode & 0o111) !== 0;
      if (mode !== undefined && (mode & 0o004) === 0) {
        findings.note(`${path} can be read by every user of the container, whatever its mode`);
      }
      const { file: localPath, content, environment } = file[section]?.[source] ?? {};
      if (localPath !== undefined)
        return readLocalFiles(localPath, path, { isSecret, isExecutable });
      const text = environment === undefined ? content : (content ?? process.env[environment]);
      if (text === undefined) {
        throw new Error(
          environment === undefined
            ? "expected a `file`, `content` or `environment` for it"
            : `expected the variable ${environment}. Export it in this shell`,
        );
      }
      const bytes = Buffer.from(text);
      if (!(isSecret || looksSecret([path], bytes)))
        return [toFile(path, bytes, isExecutable === true)];
      // Nothing shows whether a variable has changed since the last `run`.
      return [toSecret(path, bytes, randomUUID(), isExecutable === true)];
    }),
  );
}

function refuseOnError(
  key: string,
  findings: Findings,
  read: () => readonly TravellingFile[],
): readonly TravellingFile[] {
  try {
    return read();
  } catch (error) {
    findings.refuse(key, describeError(error));
    return [];
  }
}

function toVolume(file: ComposeFile, serviceName: string, mount: Mount, findings: Findings) {
  const { source, target: path, read_only: isReadOnly } = mount;
  if (source === undefined) return { name: `unnamed-${hash("sha256", path).slice(0, 8)}`, path };
  const otherUsers = Object.entries(file.services ?? {}).flatMap(([name, other]) =>
    name !== serviceName && other.volumes?.some((each) => each.source === source) ? name : [],
  );
  const { driver = "local", name = `${file.name}_${source}` } = file.volumes?.[source] ?? {};
  if (otherUsers.length > 0) {
    findings.refuse(
      "volumes",
      `${source} is shared with ${otherUsers.join(", ")}, which may run on another member. ` +
        "Give each service its own volume, and pass the data over the network",
    );
  }
  const ownMounts = file.services?.[serviceName]?.volumes?.filter((each) => each.source === source);
  if (ownMounts !== undefined && ownMounts.length > 1) {
    findings.refuse("volumes", `${source} is mounted twice. Use one volume for each path`);
  }
  if (driver !== "local") {
    findings.refuse("volumes", `${source} has the driver ${driver}, which members lack. Remove it`);
  }
  if (name !== `${file.name}_${source}`) {
    findings.note(`The volume ${source} is the service's own, and not Docker's volume ${name}`);
  }
  return { name: source, path, ...(isReadOnly && { readOnly: true }) };
}

function parseTmpfs(text: string, findings: Findings) {
  const [folder = "", optionList] = text.split(/:(.*)/s);
  const path = toContainerPath(folder);
  const options = optionList?.split(",") ?? [];
  for (const option of options) {
    if (/^(size|mode|uid|gid)=/.test(option)) {
      findings.note(`${path} can be written by every user, up to the memory limit`);
    } else if (!["rw", "exec", "noexec", "nosuid", "nodev"].includes(option)) {
      findings.refuse("tmpfs", `members cannot apply the option ${option} of ${path}. Remove it`);
    }
  }
  return { path, isExecutable: options.includes("exec") };
}
