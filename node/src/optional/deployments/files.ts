/** Small files and folders that travel inside a deployment, and that its containers can read but not change. */
import { posix } from "node:path";
import { z } from "../../framework/service.ts";
import { sealedSchema } from "../../services/sealedEnv.ts";

export const filesMax = 256;
/** The limit for all files of a deployment once they are decompressed. */
export const unpackedBytesMax = 4 * 2 ** 20;

const path = z
  .string()
  .max(1_024)
  .regex(
    /^\/(?!(proc|sys|dev|run\/dstack-cluster)(\/|$))[^\0]*[^\0/]$/,
    "expected a path below the root, such as /etc/nginx/nginx.conf",
  );

export const fileSchema = z.discriminatedUnion("kind", [
  z.strictObject({
    kind: z.literal("file"),
    path,
    /** Text, unless `encoding` is set. Anybody who can read the deployment can read it. */
    content: z.string(),
    /** `brotli` is compressed, and then written in Base64. */
    encoding: z.enum(["base64", "brotli"]).optional(),
    executable: z.boolean().optional(),
  }),
  /** A file that only members can read. */
  z.strictObject({
    kind: z.literal("secret"),
    path,
    /** Sealed like `sealedEnv`, with one variable: `content`, in Base64. */
    sealed: sealedSchema("run --file"),
    /** Lets the owner recognize unchanged content without opening it. Members do not read it. */
    fingerprint: z.string().max(256).optional(),
    executable: z.boolean().optional(),
  }),
  /** Hides the image's folder, and holds only the entries that are listed below its path. */
  z.strictObject({ kind: z.literal("folder"), path }),
]);
export type FileEntry = z.output<typeof fileSchema>;

export const isBelow = (path: string, folder: string): boolean => path.startsWith(`${folder}/`);

/** @param writablePaths the folders in memory and on volumes */
export function* findFileProblems(files: readonly FileEntry[], writablePaths: readonly string[]) {
  const paths = files.map((file) => file.path);
  if (new Set(paths).size < paths.length) yield "expected each path once";
  for (const file of files) {
    if (posix.normalize(file.path) !== file.path) {
      yield `expected a path without //, /./ and /../, got ${file.path}`;
    }
    if (file.path === "/run") yield "expected a path below /run, which holds the member's socket";
    if (writablePaths.includes(file.path)) {
      yield `expected ${file.path} either among the files or as a writable folder`;
    }
    if (file.kind === "folder") continue;
    const inner = [...paths, ...writablePaths].find((other) => isBelow(other, file.path));
    if (inner !== undefined) yield `${file.path} is a file, so it cannot contain ${inner}`;
    if (file.kind === "file" && file.encoding && !z.base64().safeParse(file.content).success) {
      yield `expected the content of ${file.path} in Base64`;
    }
  }
}
