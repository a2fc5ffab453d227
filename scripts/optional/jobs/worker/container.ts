/**
 * Runs jobs as containers, with the `docker` of this machine.
 *
 * Safety assumes: Docker and the kernel enforce a container's limits. A container gets no network unless the job asks
 * for one, no capabilities and no disk, and its memory, processors and processes are limited. Files that it writes
 * count towards its memory. Only containers with this worker's own label are touched.
 */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { z } from "zod";
import type { Env } from "../../../../node/src/services/sealedEnv.ts";
import { describeError } from "../../../lib/failure.ts";
import { spawnJobProcess } from "./child.ts";
import type { Program, ProgramExit, RunningProgram, Task } from "./program.ts";

const run = promisify(execFile);
const docker = async (args: readonly string[], signal?: AbortSignal): Promise<string> =>
  (await run("docker", args, signal === undefined ? {} : { signal })).stdout.trim();

const processesMax = 256;
const retryMs = 200;
const killedExitCode = 137;

/**
 * @param owner from `workerId`
 * @param allowsNetwork whether jobs may use this machine's network
 */
export function createContainerProgram(owner: string, allowsNetwork = false): Program {
  return {
    async start(task, signal) {
      const { image, requirements } = task.description;
      if (image === undefined) throw new Error("the job names no image");
      // The cluster checks this too, but its response may come from a dishonest host.
      if (requirements.network && !allowsNetwork)
        throw new Error("this worker does not allow network access");
      const volumes = await pullImage(image, signal);
      return startContainer(task, { image, volumes, label: ownerLabel(owner) });
    },
  };
}

const versionSchema = z.object({
  Server: z.object({ Components: z.array(z.object({ Name: z.string() })) }),
});
const limitsSchema = z.object({ MemoryLimit: z.literal(true), PidsLimit: z.literal(true) });

/**
 * Other engines, mainly Podman, can also run as `docker`, and ignore options that they do not support. Docker itself
 * ignores limits that the kernel does not let it set. Jobs are untrusted, so such engines are refused.
 *
 * @throws Error
 */
export async function requireDocker(): Promise<void> {
  const query = async (subcommand: string): Promise<unknown> => {
    try {
      return JSON.parse(await docker([subcommand, "--format", "{{json .}}"]));
    } catch (error) {
      throw new Error(`--docker: ${describeError(error)}`, { cause: error });
    }
  };
  const components = versionSchema.safeParse(await query("version")).data?.Server.Components ?? [];
  if (!components.some(({ Name }) => Name === "Engine")) {
    const engineName = components[0]?.Name ?? "another engine, such as Podman";
    throw new Error(
      `--docker: \`docker\` is ${engineName}: expected Docker, which is known to confine jobs; or use --wasm`,
    );
  }
  if (!limitsSchema.safeParse(await query("info")).success) {
    throw new Error(
      "--docker: this Docker cannot limit a job's memory and processes: expected cgroups that it may use; or use --wasm",
    );
  }
}

/** Removes the containers that an earlier run of this worker left behind. */
export async function removeLeftContainers(owner: string): Promise<void> {
  try {
    const leftoverIds = await docker([
      "ps",
      "--all",
      "--quiet",
      "--filter",
      `label=${ownerLabel(owner)}`,
    ]);
    if (leftoverIds !== "") await docker(["rm", "--force", ...leftoverIds.split("\n")]);
  } catch (error) {
    throw new Error(`--docker: ${describeError(error)}`, { cause: error });
  }
}

const ownerLabel = (owner: string): string => `dstack-cluster.worker=${owner}`;

type Inspected = readonly { readonly Config?: { readonly Volumes?: object | null } }[];

/** @returns the folders for which the image wants volumes on this machine's disk */
async function pullImage(image: string, signal: AbortSignal): Promise<readonly string[]> {
  const inspect = () => docker(["image", "inspect", image], signal);
  const text = await inspect().catch(async () => {
    if (image.startsWith("sha256:")) throw new Error(`this machine has no image ${image}`);
    await docker(["pull", "--quiet", image], signal);
    return inspect();
  });
  const [inspected] = JSON.parse(text) as Inspected;
  return Object.keys(inspected?.Config?.Volumes ?? {});
}

type Image = {
  readonly image: string;
  readonly volumes: readonly string[];
  readonly label: string;
};

function startContainer(task: Task, { image, volumes, label }: Image): RunningProgram {
  const { name, description, env, folder, output } = task;
  const { command, requirements } = description;
  const { cpu, memoryMb, gpuModel, network } = requirements;
  const limitArguments = [
    ...["--memory", `${memoryMb}m`, "--memory-swap", `${memoryMb}m`, "--cpus", String(cpu)],
    ...["--pids-limit", String(processesMax), "--network", network ? "bridge" : "none"],
    ...["--read-only", "--cap-drop", "ALL", "--security-opt", "no-new-privileges"],
    // The output is read here. With a log driver, Docker would keep all of it on the disk.
    ...["--user", containerUser(), "--log-driver", "none"],
    ...(gpuModel === null ? [] : ["--gpus", "all"]),
  ];
  const files = [
    "--volume",
    `${join(folder, "inputs")}:/inputs:ro`,
    "--volume",
    `${output}:/output`,
  ];
  const envFile = join(folder, "variables");
  writeFileSync(envFile, formatEnvFile(env), { mode: 0o600 });
  const runArguments = [
    "run",
    "--rm",
    "--pull",
    "never",
    "--name",
    name,
    "--label",
    label,
    "--init",
  ];
  const mounts = [...files, ...tmpfsArguments(volumes), "--env-file", envFile];
  const { ended, progress } = spawnJobProcess(
    "docker",
    [...runArguments, ...limitArguments, ...mounts, image, ...command],
    process.env,
    task.onOutput,
  );
  return {
    ended: ended.then((end) => explainKill(end, memoryMb)),
    progress,
    pause: (isPaused) => setPaused(name, isPaused),
    async stop() {
      // Keep removing the container until the docker client has exited, and once more after that: the client may not
      // have created the container yet, or may leave it behind.
      for (let hasClientExited = false; !hasClientExited;) {
        hasClientExited = await Promise.race([ended.then(() => true), pause(retryMs, false)]);
        await docker(["rm", "--force", name]).catch(() => undefined);
      }
    },
  };
}

async function setPaused(name: string, isPaused: boolean): Promise<void> {
  try {
    await docker([isPaused ? "pause" : "unpause", name]);
  } catch (error) {
    // Docker also refuses if the container is in that state already.
    const state = await docker(["container", "inspect", "--format={{.State.Paused}}", name]);
    if (state !== String(isPaused)) throw error;
  }
}

/**
 * The user that the container runs as. It is this process's user, who has to remove the job's files. Root can remove
 * them anyway, so root uses `nobody`.
 */
function containerUser(): string {
  const [uid = 0, gid = 0] = [process.getuid?.(), process.getgid?.()];
  return uid === 0 ? "65534:65534" : `${uid}:${gid}`;
}

/**
 * Mounts `/tmp`, and every other writable folder of the container except its output, as tmpfs. Files in `/tmp` are
 * executable, because many programs unpack a library there and load it.
 */
function tmpfsArguments(volumes: readonly string[]): readonly string[] {
  const folders = new Set(volumes.map((path) => posix.resolve("/", path)));
  for (const mounted of ["/inputs", "/output", "/tmp"]) folders.delete(mounted);
  // The options are fields of CSV: a path may have commas and quotes.
  const destinationField = (path: string) => `"destination=${path.replaceAll('"', '""')}"`;
  const volumeMounts = [...folders].flatMap((path) => [
    "--mount",
    `type=tmpfs,${destinationField(path)}`,
  ]);
  return ["--tmpfs", "/tmp:exec,mode=1777", ...volumeMounts];
}

function explainKill({ exitCode, output }: ProgramExit, memoryMb: number): ProgramExit {
  if (exitCode !== killedExitCode) return { exitCode, output };
  const explanation = `it was killed, probably for using more than ${memoryMb} MB, including the files that it wrote`;
  return { exitCode, output: `${output}\n${explanation}` };
}

/**
 * The text for `--env-file`. A job's variables must not be in the environment of the `docker` process, and not on its
 * command line, which everybody on this machine can read.
 *
 * @throws Error for a variable that such a file cannot hold. A line without a value would leak this process's own value
 * of that variable.
 */
function formatEnvFile(env: Env): string {
  const lines = Object.entries(env).map(([name, value]) => {
    if (/^[^\s=#][^\s=]*$/.test(name) && !/[\r\n]/.test(value)) return `${name}=${value}\n`;
    const expected = "expected a name without spaces, = and #, and a value of one line";
    throw new Error(`docker does not accept the variable ${JSON.stringify(name)}: ${expected}`);
  });
  return lines.join("");
}
