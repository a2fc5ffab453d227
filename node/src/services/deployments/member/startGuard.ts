/** Runs a guard beside this node. Without one, nothing starts that must not run on alone. */
import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { connect } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { makeFolder } from "../../../folder.ts";
import type { Replica } from "../tables.ts";
import { createNamed, outsideCompose, type WorkloadHost } from "./containers.ts";
import type { Engine } from "./engine.ts";
import { guardLabel, guardSocket, nowMs, program, removeGuards, role, unusedMs } from "./guard.ts";
import type { Own } from "./machine.ts";
import { unless } from "./networks.ts";

export type Guarded = {
  /**
   * Tells the guard when this member was last heard. Starts one, unless an earlier process has.
   *
   * @throws Error with what keeps the guard from its work
   */
  tell(workloadHost: WorkloadHost): Promise<void>;
  /**
   * Resolves once there is a guard, and the member is heard. Create the container before this call, and start it after:
   * then the guard removes it if this process hangs in between.
   *
   * @throws Error with what is missing
   */
  mayStart(replica: Replica): Promise<void>;
};

const answerMsMax = 2_000;
const startMsMax = 30_000;
const lookMs = 100;
/** Enough for the engine's longest list of containers, as text and parsed, beside what is left of the last one. */
export const flags = ["--max-old-space-size=80", "--max-semi-space-size=1"];
const libraries = ["/lib", "/lib64", "/usr"];

type Needs = {
  /** The engine's socket. */
  readonly socket: string;
  /** On this member's disk. */
  readonly folder: string;
  /** When the cluster last heard this member, by `nowMs`. */
  readonly heardAtMs: () => number;
};

export function createGuarded({ socket, folder, heardAtMs }: Needs): Guarded {
  let answeredAtMs = Number.NEGATIVE_INFINITY;
  const isThere = () => nowMs() - answeredAtMs < unusedMs / 2;

  async function say(): Promise<boolean> {
    const saidAtMs = nowMs();
    const answer = await sayAt(join(folder, guardSocket), String(heardAtMs()));
    if (answer === null) return false;
    if (answer !== role) throw new Error(`its guard: ${answer}`);
    answeredAtMs = saidAtMs;
    return true;
  }

  return {
    async tell(workloadHost) {
      if (await say()) return;
      await makeFolder(folder);
      await start(workloadHost, { socket: resolve(socket), folder: resolve(folder), heardAtMs });
      for (const startedMs = nowMs(); !(await say()); await pause(lookMs)) {
        if (nowMs() - startedMs > startMsMax) throw new Error("it was started, and says nothing");
      }
    },
    async mayStart({ stopAfterDisconnectMs }) {
      if (stopAfterDisconnectMs === null) return;
      for (const askedMs = nowMs(); !isThere(); await pause(lookMs)) {
        if (nowMs() - askedMs > startMsMax) throw new Error("its guard does not start");
      }
      if (nowMs() - heardAtMs() < stopAfterDisconnectMs) return;
      throw new Error("nothing is heard of the other members");
    },
  };
}

/** @returns the guard's role, or what keeps it from its work; null if no guard has answered */
function sayAt(path: string, text: string): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect(path, () => socket.write(text));
    socket.setTimeout(answerMsMax, () => socket.destroy());
    socket.on("data", (data) => resolve(String(data)));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => resolve(null));
  });
}

/**
 * Starts the guard in a container, which the engine restarts if it is killed. So a service manager that kills this node
 * with all its child processes leaves the guard running.
 */
async function start({ engine, machine, label }: WorkloadHost, needs: Needs): Promise<void> {
  const { socket, folder, heardAtMs } = needs;
  const { own, seen } = machine;
  const { image, user, capabilities, groups } = own ?? (await likeThisProcess(engine));
  const body = {
    Image: image,
    User: user,
    Entrypoint: [process.execPath],
    WorkingDir: folder,
    Cmd: [...flags, program, role, socket, label, String(heardAtMs())],
    Labels: { ...outsideCompose, [guardLabel]: label },
    Healthcheck: { Test: ["NONE"] },
    HostConfig: {
      RestartPolicy: { Name: "on-failure" },
      NetworkMode: "none",
      ReadonlyRootfs: true,
      Init: true,
      CapDrop: ["ALL"],
      CapAdd: capabilities,
      GroupAdd: groups,
      SecurityOpt: ["no-new-privileges:true"],
      Mounts: [
        ...(own === null ? await programFolders() : []),
        ...[socket, folder].map((path) => ({ Type: "bind", Source: seen(path), Target: path })),
      ],
    },
  };
  // Removes a guard that hangs, or could not be started.
  await removeGuards(engine, label);
  const id = await createNamed({ engine, label }, "dstack-cluster-guard", body);
  await engine.bytes("POST", `/containers/${id}/start`);
}

/** The end of a tar archive, and so an empty archive. */
const nothing = Buffer.alloc(1_024);

/** For a node outside containers: an empty image, which needs no registry. */
async function likeThisProcess(engine: Engine): Promise<Own> {
  const query = { fromSrc: "-", repo: "dstack-cluster-guard" };
  // Each new image would take the name from the last one, which would remain.
  const known = await engine.json("GET", `/images/${query.repo}/json`).catch(unless(404));
  if (known === null) await engine.bytes("POST", "/images/create", { query, body: nothing });
  const user = `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`;
  const groups = (process.getgroups?.() ?? []).map(String);
  // Like root outside a container, it can read the files of other users.
  return { image: query.repo, user, capabilities: ["DAC_OVERRIDE"], groups };
}

/** The folders that this program needs: its own and its packages', and the system's libraries. */
async function programFolders(): Promise<readonly object[]> {
  const own = await Promise.all([process.execPath, program].map((path) => realpath(path)));
  const folders = new Set([...own.map((path) => `/${path.split("/")[1]}`), ...libraries]);
  return [...folders]
    .filter((path) => existsSync(path))
    .map((path) => ({ Type: "bind", Source: path, Target: path, ReadOnly: true }));
}
